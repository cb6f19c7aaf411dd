// Package securityinit is sluice security: it writes the certificates, keys and settings
// that a secured cluster starts from.
package securityinit

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
)

// Command returns sluice security.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "security",
		Short: "Write certificates, keys and settings for secured nodes",
		Example: `  sluice security init secure n1 n2 n3
  sluice security renew secure`,
	}
	cmd.AddCommand(newInit(), newAddNode(), newRenew())
	return cmd
}

// withDays adds --days, which is checked before the command runs.
func withDays(cmd *cobra.Command) *int {
	days := cmd.Flags().Int("days", 365, "how long a node's certificate is valid; it never outlasts the CA")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if *days < 1 || *days > authorityDays {
			return &cli.UsageError{Err: fmt.Errorf("--days %d: want 1 to %d", *days, authorityDays)}
		}
		return nil
	}
	return days
}

func newInit() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "init DIR [NODE[=HOST,...]...]",
		Short: "Write a CA, node certificates, a cluster key, an admin user and client properties",
		Long: `Init writes everything that a secured node or cluster needs into DIR, which must be missing
or empty. It starts nothing and never overwrites a file.

Without a NODE there is one, n1. A node without a HOST is on loopback. Clients and other nodes
dial a node's first HOST, and its certificate names all of them. Nodes that share a host get
consecutive ports.

Each node gets a directory to copy to its machine, with a settings file for SASL_SSL, ACLs,
HTTPS and TLS between nodes. The admin's password is in DIR/client.properties and DIR/kcat.conf.`,
		Example: `  sluice security init secure
  sluice security init secure n1=a.example.com n2=b.example.com n3=c.example.com,10.0.0.3`,
		Args: cobra.MinimumNArgs(1),
	}
	var l layout
	cmd.Flags().StringVar(&l.Admin, "admin", "admin", "name of the first user, a super user")
	cmd.Flags().IntVar(&l.Ports.Kafka, "kafka-port", 9092, "port for Kafka clients")
	cmd.Flags().IntVar(&l.Ports.HTTP, "http-port", 8484, "port of the admin API")
	cmd.Flags().IntVar(&l.Ports.Cluster, "cluster-port", 6222, "port for other nodes")
	days, form := withDays(cmd), cli.WithOutput(cmd, "text", "json")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !plainName.MatchString(l.Admin) || l.Admin == "ANONYMOUS" {
			return &cli.UsageError{Err: fmt.Errorf("--admin %q: want a letter, then up to 62 letters, digits, dots, dashes or underscores, and not ANONYMOUS", l.Admin)}
		}
		if len(args) == 1 {
			args = append(args, "n1")
		}
		for _, text := range args[1:] {
			if err := l.add(text); err != nil {
				return &cli.UsageError{Err: err}
			}
		}
		d, err := create(args[0], l, *days)
		if err != nil {
			return err
		}
		out := cmd.OutOrStdout()
		if *form == "json" {
			return d.printJSON(out, d.Nodes)
		}
		_, _ = fmt.Fprintf(out, "Wrote %s. Keep %s off the nodes: only add-node and renew need it.\n\n", d.path, filepath.Join(d.path, caKeyFile))
		d.sayHowToStart(out, d.Nodes)
		_, _ = fmt.Fprintf(out, "\nThen connect as %s:\n  export SLUICE_COMMAND_CONFIG=%s\n  sluice topic list\n", d.Admin, filepath.Join(d.path, clientFile))
		_, _ = fmt.Fprintf(out, "Kafka's tools take the same file with --command-config, and kcat takes -F %s.\n", filepath.Join(d.path, kcatFile))
		return nil
	}
	return cmd
}

func (d *directory) sayHowToStart(out io.Writer, nodes []node) {
	if nodes[0].local() {
		_, _ = fmt.Fprintln(out, "Start:")
	} else {
		_, _ = fmt.Fprintln(out, "Copy each node's directory to any place on its machine, and start:")
	}
	for _, n := range nodes {
		_, _ = fmt.Fprintf(out, "  sluice serve --settings %s\n", filepath.Join(d.path, n.Name, settingsFile))
	}
}

// printJSON says where the files of nodes are.
func (d *directory) printJSON(out io.Writer, nodes []node) error {
	type written struct {
		node
		Settings    string `json:"settings"`
		Certificate string `json:"certificate"`
	}
	result := struct {
		CA               string    `json:"ca"`
		ClientProperties string    `json:"client_properties"`
		Nodes            []written `json:"nodes"`
	}{CA: filepath.Join(d.path, caCertFile), ClientProperties: filepath.Join(d.path, clientFile)}
	for _, n := range nodes {
		result.Nodes = append(result.Nodes, written{n, filepath.Join(d.path, n.Name, settingsFile), filepath.Join(d.path, n.Name, keystoreFile)})
	}
	return cli.WriteJSON(out, result)
}

func newAddNode() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add-node DIR NODE[=HOST,...]",
		Short: "Write the certificate and settings of a node that joins the cluster",
		Example: `  sluice security add-node secure n4
  sluice security add-node secure n4=kafka4.example.com`,
		Args: cobra.ExactArgs(2),
	}
	days, form := withDays(cmd), cli.WithOutput(cmd, "text", "json")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		d, err := open(args[0])
		if err != nil {
			return err
		}
		if len(d.Nodes) == 1 {
			return fmt.Errorf("%s is for the standalone node %s, which has no port for other nodes; for a cluster, name all its nodes in sluice security init", d.path, d.Nodes[0].Name)
		}
		if err := d.add(args[1]); err != nil {
			return &cli.UsageError{Err: err}
		}
		added := d.Nodes[len(d.Nodes)-1:]
		if err := d.writeNode(added[0], false, *days); err != nil {
			return err
		}
		if err := d.save(); err != nil {
			return err
		}
		if *form == "json" {
			return d.printJSON(cmd.OutOrStdout(), added)
		}
		d.sayHowToStart(cmd.OutOrStdout(), added)
		return nil
	}
	return cmd
}

func newRenew() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "renew DIR [NODE[=HOST,...]...]",
		Short: "Replace the keys and certificates of nodes",
		Long: `Renew replaces node.pem of each NODE, or of all nodes, with a new key and certificate from
the same CA. A HOST is added to the names in the certificate.

Copy the file to the node's machine. A running node reloads it and keeps its connections.`,
		Example: `  sluice security renew secure
  sluice security renew secure n2=kafka.example.com --days 90`,
		Args: cobra.MinimumNArgs(1),
	}
	days, form := withDays(cmd), cli.WithOutput(cmd, "text", "json")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		d, err := open(args[0])
		if err != nil {
			return err
		}
		nodes, err := d.choose(args[1:])
		if err != nil {
			return &cli.UsageError{Err: err}
		}
		for _, n := range nodes {
			path, expires, err := d.renew(n, *days)
			if err != nil {
				return err
			}
			if *form == "text" {
				_, _ = fmt.Fprintf(cmd.OutOrStdout(), "%s is valid until %s\n", path, expires.Format(time.DateOnly))
			}
		}
		if err := d.save(); err != nil || *form == "text" {
			return err
		}
		return d.printJSON(cmd.OutOrStdout(), nodes)
	}
	return cmd
}

// choose returns the nodes that args name, or all, and adds the hosts that args give them.
func (l *layout) choose(args []string) (nodes []node, err error) {
	if len(args) == 0 {
		return l.Nodes, nil
	}
	for _, text := range args {
		wanted, err := parseNode(text)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(l.Nodes, func(n node) bool { return n.Name == wanted.Name })
		if i < 0 {
			return nil, fmt.Errorf("there is no node %s, only %s; sluice security add-node adds one", wanted.Name, l.list(func(n node) string { return n.Name }))
		}
		for _, host := range wanted.Hosts {
			if !slices.Contains(l.Nodes[i].Hosts, host) {
				l.Nodes[i].Hosts = append(l.Nodes[i].Hosts, host)
			}
		}
		nodes = append(nodes, l.Nodes[i])
	}
	return nodes, nil
}
