package acls

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/text/textfile"
)

// importMax bounds the input of acl import, in bytes.
const importMax = 64 << 20

func newImport() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Create the ACLs that acl list -o json printed, also from Apache Kafka",
		Example: `  sluice acl import acls.json
  sluice acl import - --bootstrap-server node1:9092`,
		Args: cobra.ExactArgs(1),
	}
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		rules, err := readRules(cmd.InOrStdin(), args[0])
		if err != nil {
			return &cli.ExitError{Code: cli.ExitConfig, Err: err}
		}
		return create(cmd, broker, *form, rules)
	}
	return cmd
}

func readRules(in io.Reader, path string) ([]Rule, error) {
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer func() { _ = f.Close() }()
		in = f
	}
	text, err := textfile.ReadAll(in, path, importMax)
	if err != nil {
		return nil, err
	}
	var items []json.RawMessage
	if err := json.Unmarshal(text, &items); err != nil {
		return nil, fmt.Errorf("%s is not the output of sluice acl list -o json: %w", path, err)
	}
	rules := make([]Rule, len(items))
	for i, item := range items {
		r := &rules[i]
		if err = json.Unmarshal(item, r); err == nil && (r.Type == 0 || r.Name == "" || r.Pattern == 0 || r.Principal == "" || r.Host == "" || r.Operation == 0 || r.Permission == 0) {
			err = errors.New("it needs type, name, pattern, principal, host, operation and permission")
		}
		if err != nil {
			return nil, fmt.Errorf("%s: ACL %d: %w", path, i+1, err)
		}
	}
	// Deny rules go first, so that an interrupted import never allows too much.
	slices.SortStableFunc(rules, func(a, b Rule) int { return int(a.Permission - b.Permission) })
	return rules, nil
}
