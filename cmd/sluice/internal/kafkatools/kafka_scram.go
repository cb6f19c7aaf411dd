package kafkatools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/cmd/sluice/internal/users"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

// scramChanges is what kafka-configs --alter does to the credentials of one user.
type scramChanges struct {
	set    []scramCredential
	remove []kadm.ScramMechanism
}

type scramCredential struct {
	kadm.CredInfo
	password string
}

// readSCRAMChanges returns nil if no config is a SCRAM mechanism. Its errors quote no
// value and no other name, which may be a piece of a password with a comma.
func readSCRAMChanges(of *entities, add map[string]*string, remove []string) (*scramChanges, error) {
	var changes scramChanges
	for _, name := range slices.Sorted(maps.Keys(add)) {
		if mechanism, ok := users.Mechanism(name); ok {
			credential, err := readSCRAMCredential(mechanism, *add[name])
			if err != nil {
				return nil, &cli.UsageError{Err: fmt.Errorf("--add-config %s: %w", name, err)}
			}
			changes.set = append(changes.set, credential)
		}
	}
	for _, name := range remove {
		if mechanism, ok := users.Mechanism(name); ok {
			changes.remove = append(changes.remove, mechanism)
		}
	}
	switch n := len(changes.set) + len(changes.remove); {
	case n == 0:
		return nil, nil
	case !of.areUsers():
		return nil, &cli.UsageError{Err: errors.New("SCRAM credentials belong to one user: want --entity-type users --entity-name NAME")}
	case n < len(add)+len(remove):
		return nil, &cli.UsageError{Err: errors.New("SCRAM credentials cannot be altered together with quotas or other configs; write SCRAM-SHA-256=[iterations=N,password=...] with its brackets")}
	}
	return &changes, nil
}

var scramConfig = regexp.MustCompile(`^(?:iterations=(-?[0-9]+),)?password=(.+)$`)

func readSCRAMCredential(mechanism kadm.ScramMechanism, value string) (scramCredential, error) {
	c := scramCredential{CredInfo: kadm.CredInfo{Mechanism: mechanism, Iterations: users.MinIterations}}
	match := scramConfig.FindStringSubmatch(value)
	if match == nil {
		return c, errors.New("want [password=...] or [iterations=N,password=...]")
	}
	if match[1] != "" && match[1] != "-1" {
		n, err := strconv.ParseInt(match[1], 10, 32)
		if err != nil || n < users.MinIterations || n > users.MaxIterations {
			return c, fmt.Errorf("iterations must be %d to %d", users.MinIterations, users.MaxIterations)
		}
		c.Iterations = int32(n)
	}
	c.password = match[2]
	return c, nil
}

func (s *scramChanges) apply(ctx context.Context, c *kadm.Client, user string) error {
	for _, mechanism := range s.remove {
		if err := users.Remove(ctx, c, user, mechanism); err != nil {
			return err
		}
	}
	for _, credential := range s.set {
		if err := users.Set(ctx, c, user, credential.CredInfo, credential.password); err != nil {
			return err
		}
	}
	return nil
}

// describeSCRAM prints the credentials of the named users, or of all.
func describeSCRAM(ctx context.Context, c *kadm.Client, w io.Writer, names []string) error {
	found, err := c.DescribeUserSCRAMs(ctx, names...)
	if err != nil && lacksSCRAM(ctx, c) {
		return nil
	} else if err != nil {
		return kafkaclient.Refusal("describe SCRAM credentials", err, "")
	}
	for _, u := range found.Sorted() {
		if errors.Is(u.Err, kerr.ResourceNotFound) {
			continue
		} else if u.Err != nil {
			return kafkaclient.Refusal("describe SCRAM credentials of "+u.User, u.Err, u.ErrMessage)
		}
		var credentials []string
		for _, info := range u.CredInfos {
			credentials = append(credentials, fmt.Sprintf("%s=iterations=%d", info.Mechanism, info.Iterations))
		}
		_, _ = fmt.Fprintf(w, "SCRAM credential configs for user-principal '%s' are %s\n", terminal.Escape(u.User), strings.Join(credentials, ", "))
	}
	return nil
}

// lacksSCRAM reports whether a broker is too old to have SCRAM credentials.
func lacksSCRAM(ctx context.Context, c *kadm.Client) bool {
	brokers, _ := c.ApiVersions(ctx) // without an answer the caller's error stands
	for _, b := range brokers {
		if _, serves := b.KeyMaxVersion(int16(kmsg.DescribeUserSCRAMCredentials)); b.Err == nil && !serves {
			return true
		}
	}
	return false
}
