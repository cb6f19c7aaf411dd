// Package users does the work of the user command: it manages SCRAM credentials
// through Kafka's APIs, so it works against Apache Kafka too.
package users

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/security/scram"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

// Kafka's bounds of a credential's PBKDF2 iterations. The minimum is the default.
const (
	MinIterations = 4096
	MaxIterations = 16384
)

// Mechanism finds a SCRAM mechanism by its SASL name.
func Mechanism(name string) (kadm.ScramMechanism, bool) {
	for _, m := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		if m.String() == name {
			return m, true
		}
	}
	return 0, false
}

// Credentials are what --mechanism and --iterations ask for.
func Credentials(mechanisms []string, iterations int32) ([]kadm.CredInfo, error) {
	if iterations < MinIterations || iterations > MaxIterations {
		return nil, &cli.UsageError{Err: fmt.Errorf("--iterations %d: want %d to %d", iterations, MinIterations, MaxIterations)}
	}
	if len(mechanisms) == 0 {
		mechanisms = []string{""}
	}
	var list []kadm.CredInfo
	for _, name := range mechanisms {
		m, ok := Mechanism(strings.ToUpper(name))
		if !ok {
			return nil, &cli.UsageError{Err: fmt.Errorf("--mechanism %q: want SCRAM-SHA-256 or SCRAM-SHA-512", name)}
		}
		list = append(list, kadm.CredInfo{Mechanism: m, Iterations: iterations})
	}
	return list, nil
}

// Create adds a user that does not exist yet.
func Create(cmd *cobra.Command, broker *kafkaclient.BrokerFlags, form, name string, credentials []kadm.CredInfo, password Password) error {
	return broker.Asked(cmd, func(ctx context.Context, c *kadm.Client) error {
		switch has, err := describe(ctx, c, name); {
		case err != nil:
			return err
		case len(has) > 0:
			return fmt.Errorf("user %q exists; change its password with: sluice user passwd", name)
		}
		if err := setPassword(ctx, c, name, credentials, password); err != nil {
			return err
		}
		return report(cmd, form, name, "created", credentials, password)
	})
}

// CreateInitial adds a user to a file for the setting initial-users.
func CreateInitial(cmd *cobra.Command, path, form, name string, credentials []kadm.CredInfo, password Password) error {
	u := scram.InitialUser{Name: name, Password: password.text}
	for _, c := range credentials {
		u.Mechanisms, u.Iterations = append(u.Mechanisms, c.Mechanism.String()), c.Iterations
	}
	if err := scram.AddInitialUser(path, u); err != nil {
		return fmt.Errorf("--initial-users: %w", err)
	}
	return report(cmd, form, name, "added to "+path, credentials, password)
}

// Passwd changes the password of every credential that a user has, so that the old
// one works for none.
func Passwd(cmd *cobra.Command, broker *kafkaclient.BrokerFlags, form, name string, password Password) error {
	return broker.Asked(cmd, func(ctx context.Context, c *kadm.Client) error {
		credentials, err := existing(ctx, c, name)
		if err != nil {
			return err
		}
		if err := setPassword(ctx, c, name, credentials, password); err != nil {
			return err
		}
		return report(cmd, form, name, "has a new password", credentials, password)
	})
}

// Delete removes all credentials of each user.
func Delete(cmd *cobra.Command, broker *kafkaclient.BrokerFlags, form string, names []string) error {
	return broker.Asked(cmd, func(ctx context.Context, c *kadm.Client) error {
		o := cli.Outcomes(cmd, form)
		for _, name := range names {
			credentials, err := existing(ctx, c, name)
			for i := 0; err == nil && i < len(credentials); i++ {
				err = Remove(ctx, c, name, credentials[i].Mechanism)
			}
			if err != nil {
				o.Failed(err)
				continue
			}
			o.Did(map[string]any{"user": name}, "%s deleted", name)
		}
		return o.End()
	})
}

// user is a user as -o json shows it.
type user struct {
	Name        string       `json:"user"`
	Credentials []credential `json:"credentials"`
	Password    string       `json:"password,omitempty"` // only one that was just generated
}

type credential struct {
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
}

func userOf(name string, credentials []kadm.CredInfo) user {
	u := user{Name: name}
	for _, c := range credentials {
		u.Credentials = append(u.Credentials, credential{c.Mechanism.String(), c.Iterations})
	}
	return u
}

// List prints all users.
func List(cmd *cobra.Command, broker *kafkaclient.BrokerFlags, form string) error {
	return broker.Asked(cmd, func(ctx context.Context, c *kadm.Client) error {
		found, err := c.DescribeUserSCRAMs(ctx)
		if err != nil {
			return kafkaclient.Refusal("list users", err, "")
		}
		all, rows := []user{}, [][]string{}
		for _, d := range found.Sorted() {
			u := userOf(d.User, d.CredInfos)
			var mechanisms, iterations []string
			for _, c := range u.Credentials {
				mechanisms, iterations = append(mechanisms, c.Mechanism), append(iterations, strconv.Itoa(int(c.Iterations)))
			}
			all, rows = append(all, u), append(rows, []string{u.Name, strings.Join(mechanisms, ","), strings.Join(iterations, ",")})
		}
		return cli.TableOrJSON(cmd.OutOrStdout(), form, all, "USER MECHANISMS ITERATIONS", rows)
	})
}

func report(cmd *cobra.Command, form, name, what string, credentials []kadm.CredInfo, password Password) error {
	u, text := userOf(name, credentials), terminal.Escape(name+" "+what)+"\n"
	if password.generated {
		u.Password, text = password.text, text+"password (shown only now): "+password.text+"\n"
	}
	return cli.Report(cmd.OutOrStdout(), form, u, "%s", text)
}

// describe returns the credentials of a user; none if it does not exist.
func describe(ctx context.Context, c *kadm.Client, name string) ([]kadm.CredInfo, error) {
	found, err := c.DescribeUserSCRAMs(ctx, name)
	u := found[name]
	if err == nil && !errors.Is(u.Err, kerr.ResourceNotFound) {
		err = u.Err
	}
	return u.CredInfos, kafkaclient.Refusal("describe user "+name, err, u.ErrMessage)
}

func existing(ctx context.Context, c *kadm.Client, name string) ([]kadm.CredInfo, error) {
	credentials, err := describe(ctx, c, name)
	if err == nil && len(credentials) == 0 {
		err = fmt.Errorf("user %q does not exist; see: sluice user list", name)
	}
	return credentials, err
}

// setPassword sends a request for each credential: Kafka refuses a user that is
// named twice in one.
func setPassword(ctx context.Context, c *kadm.Client, name string, credentials []kadm.CredInfo, password Password) error {
	for i, credential := range credentials {
		err := Set(ctx, c, name, credential, password.text)
		if err != nil && i > 0 {
			return fmt.Errorf("%w; only the password for %s was set", err, credentials[0].Mechanism)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// Set creates or replaces one credential. The password is salted and hashed here.
func Set(ctx context.Context, c *kadm.Client, name string, credential kadm.CredInfo, password string) error {
	answers, err := c.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: name, Mechanism: credential.Mechanism, Iterations: credential.Iterations, Password: password}})
	return refusal(fmt.Sprintf("set the %s credential of user %s", credential.Mechanism, name), answers[name], err)
}

// Remove deletes one credential.
func Remove(ctx context.Context, c *kadm.Client, name string, mechanism kadm.ScramMechanism) error {
	answers, err := c.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: name, Mechanism: mechanism}}, nil)
	return refusal(fmt.Sprintf("delete the %s credential of user %s", mechanism, name), answers[name], err)
}

func refusal(what string, answer kadm.AlteredUserSCRAM, err error) error {
	return kafkaclient.Refusal(what, cmp.Or(err, answer.Err), answer.ErrMessage)
}

// ReadDir reads a directory with a password file for each user, as Kubernetes mounts a Secret.
func ReadDir(dir string) (list []scram.InitialUser, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "..") { // the kubelet's own
			continue
		}
		password, err := readPasswordFile(filepath.Join(dir, e.Name()))
		if err == nil {
			err = checkPassword(password)
		}
		if err != nil {
			return nil, fmt.Errorf("user %q in %s: %w", e.Name(), dir, err)
		}
		list = append(list, scram.InitialUser{Name: e.Name(), Password: password})
	}
	return list, nil
}

// Apply gives each user in dir its password, and creates those that do not exist.
func Apply(cmd *cobra.Command, broker *kafkaclient.BrokerFlags, dir string, reserved []string) error {
	list, err := ReadDir(dir)
	if err != nil {
		return err
	}
	if at := slices.IndexFunc(list, func(u scram.InitialUser) bool { return slices.Contains(reserved, u.Name) }); at >= 0 {
		return fmt.Errorf("user %q in %s: that name is reserved; choose another", list[at].Name, dir)
	}
	credentials := []kadm.CredInfo{{Mechanism: kadm.ScramSha256, Iterations: MinIterations}, {Mechanism: kadm.ScramSha512, Iterations: MinIterations}}
	for _, u := range list {
		if err := broker.Asked(cmd, func(ctx context.Context, c *kadm.Client) error {
			return setPassword(ctx, c, u.Name, credentials, Password{text: u.Password})
		}); err != nil {
			return err
		}
		if err := report(cmd, "table", u.Name, "has its password", credentials, Password{}); err != nil {
			return err
		}
	}
	return nil
}
