package cli

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/runtime/admin"
)

// WithServer gives cmd the flag --server and returns a way to the node.
func WithServer(cmd *cobra.Command) func() (*admin.Client, error) {
	standard := admin.DefaultServer
	if s := os.Getenv("SLUICE_SERVER"); s != "" {
		standard = s
	}
	server := cmd.Flags().String("server", standard,
		"node to connect to: HOST:PORT, http://HOST:PORT, or the path of its socket or data directory (SLUICE_SERVER)")
	return func() (*admin.Client, error) {
		c, err := admin.NewClient(*server)
		if err != nil {
			return nil, &UsageError{err}
		}
		return c, nil
	}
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
	cmd.Flags().StringVar(&f.name, "as", "", "topology name (default: the file's base name)")
	cmd.Flags().BoolVar(&f.Lenient, "lenient", false, "skip invalid components and run the rest, as Flume does")
	WithCompat(cmd, &f.Compat)
	WithProperties(cmd, &f.properties)
	return f
}

func (f *DefinitionFlags) Read(paths ...string) (admin.Definition, error) {
	properties, err := ParseProperties(f.properties)
	if err != nil {
		return admin.Definition{}, err
	}
	d, err := admin.ReadDefinition(admin.Definition{Name: f.name, Agent: f.agent, Lenient: f.Lenient,
		Compat: f.Compat, Properties: properties}, paths...)
	if err != nil {
		return d, &ExitError{ExitConfig, err}
	}
	return d, nil
}

// WithCompat gives cmd the flag --compat, whose only value is flume.
func WithCompat(cmd *cobra.Command, to *bool) {
	compat := cmd.Flags().String("compat", "", "set to flume to reproduce Flume's known bugs")
	checkFirst(cmd, func() error {
		if *compat != "" && *compat != "flume" {
			return &UsageError{fmt.Errorf("--compat %s: the only value is flume", *compat)}
		}
		*to = *compat == "flume"
		return nil
	})
}
