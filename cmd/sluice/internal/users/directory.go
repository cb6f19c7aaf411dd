package users

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/runtime/config"
)

// ReadDir reads a directory with a password file for each user, as Kubernetes mounts a Secret.
func ReadDir(dir string) (list []config.InitialUser, err error) {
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
		list = append(list, config.InitialUser{Name: e.Name(), Password: password})
	}
	return list, nil
}

// Apply gives each user in dir its password, and creates those that do not exist.
func Apply(cmd *cobra.Command, broker *kafkaclient.BrokerFlags, dir string, reserved []string) error {
	list, err := ReadDir(dir)
	if err != nil {
		return err
	}
	if at := slices.IndexFunc(list, func(u config.InitialUser) bool { return slices.Contains(reserved, u.Name) }); at >= 0 {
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
