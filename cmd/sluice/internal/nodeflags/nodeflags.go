// Package nodeflags has the flags that find a node, and those that read a definition for one.
// It is apart from cli so that commands without a node do not depend on the server.
package nodeflags

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

const anyOfList = "of a list A,B,C the first that can serve"

// WithServer gives cmd the flags --server and --command-config, and returns a way to the node.
// Of a list any node may answer; see AboutOneNode.
func WithServer(cmd *cobra.Command) func() (*admin.Client, error) {
	cli.WithCommandConfig(cmd)
	flag := cmd.Flags().String("server", admin.DefaultServer,
		"node to connect to: HOST:PORT, an http or https URL, or the path of its socket or data directory; "+anyOfList+" (SLUICE_SERVER)")
	return func() (*admin.Client, error) {
		server := *flag
		config, _ := cli.CommandConfig(cmd)
		if !cmd.Flags().Changed("server") {
			if config != "" { // the file decides between HTTP and HTTPS
				server = strings.TrimPrefix(server, "http://")
			}
			// Not the flag's default, which help would show: a URL may hold a password.
			server = cmp.Or(os.Getenv("SLUICE_SERVER"), server)
		}
		c, err := admin.NewListClient(server, func(line string) { cli.Say(cmd.ErrOrStderr(), "warning: %s", topologies.Redact(line)) })
		if err != nil {
			return nil, &cli.UsageError{Err: err}
		}
		if config != "" && c.NeedsCredentials() {
			credentials, err := readCredentials(cmd, config)
			if err != nil {
				return nil, &cli.ExitError{Code: cli.ExitConfig, Err: err}
			}
			c.LogIn(credentials)
		}
		return c, nil
	}
}

// WithNode is WithServer with the flag --node, which has another node or an edge host answer.
func WithNode(cmd *cobra.Command) func() (*admin.Client, error) {
	connect, node := WithServer(cmd), cmd.Flags().String("node", "", "the node or edge host to ask, through --server (default: that node itself)")
	return func() (*admin.Client, error) {
		c, err := connect()
		if err != nil {
			return nil, err
		}
		return c.On(*node), nil
	}
}

// AboutOneNode wraps the result of WithServer or WithNode for a command that no other node may
// answer: unless --node names the node, it is the first of a list.
func AboutOneNode(cmd *cobra.Command, connect func() (*admin.Client, error)) func() (*admin.Client, error) {
	node := cmd.Flags().Lookup("node")
	usage := "of a list A,B,C only the first"
	if node != nil {
		usage += ", unless --node is given"
	}
	server := cmd.Flags().Lookup("server")
	server.Usage = strings.Replace(server.Usage, anyOfList, usage, 1)
	return func() (*admin.Client, error) {
		c, err := connect()
		if err != nil || node != nil && node.Value.String() != "" {
			return c, err
		}
		return OnlyFirst(cmd, c), nil
	}
}

// OnlyFirst returns a client of the first server of c's list, and says so.
func OnlyFirst(cmd *cobra.Command, c *admin.Client) *admin.Client {
	first, server := c.First()
	if server != "" {
		cli.Say(cmd.ErrOrStderr(), "note: %s is about one node, so it asks only the first server, %s", cmd.CommandPath(), server)
	}
	return first
}

// readCredentials takes the TLS and SASL settings from a file of Kafka client properties.
func readCredentials(cmd *cobra.Command, path string) (admin.Credentials, error) {
	settings, err := cli.ReadClientProperties(cmd, path, clientprops.Producer)
	if err != nil {
		return admin.Credentials{}, fmt.Errorf("read client properties: %w", err)
	}
	config, authorization, err := clientprops.ForHTTP(settings)
	return admin.Credentials{TLS: config, Authorization: authorization}, err
}

// DefinitionFlags are the flags of commands that read a definition.
type DefinitionFlags struct {
	agent, name     string
	Lenient, Compat bool
	properties      []string
}

func WithDefinition(cmd *cobra.Command) *DefinitionFlags {
	f := &DefinitionFlags{}
	cmd.Flags().StringVarP(&f.agent, "name", "n", "", "use only this agent from the files")
	cmd.Flags().StringVar(&f.name, "as", "", "topology name (default: the name in the file, or else the file's base name)")
	cmd.Flags().BoolVar(&f.Lenient, "lenient", false, "skip invalid components and run the rest, as Flume does")
	cli.WithCompat(cmd, &f.Compat)
	cli.WithProperties(cmd, &f.properties)
	return f
}

func (f *DefinitionFlags) Read(paths ...string) (deploy.Definition, error) {
	properties, err := cli.ParseProperties(f.properties)
	if err != nil {
		return deploy.Definition{}, err
	}
	d, err := deploy.ReadDefinition(deploy.Definition{Name: f.name, Agent: f.agent, Lenient: f.Lenient,
		Compat: f.Compat, Properties: properties}, paths...)
	if err != nil {
		return d, &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	return d, nil
}

// Connected returns a RunE that hands run the client of WithServer or WithNode.
func Connected(connect func() (*admin.Client, error), run func(c *admin.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(_ *cobra.Command, args []string) error {
		c, err := connect()
		if err != nil {
			return err
		}
		return run(c, args)
	}
}
