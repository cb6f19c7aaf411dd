package cli

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/topologies/javaclass"
)

// WithClasspath gives cmd flume-ng's flags that say where Java plugins are.
func WithClasspath(cmd *cobra.Command) {
	l := cmd.Flags()
	l.StringArrayP("classpath", "C", nil, "extra class path for Java plugins: jars, DIR/* and class directories, separated by colons")
	l.StringArray("plugins-path", nil, "plugins.d directories, separated by colons (default: $FLUME_HOME/plugins.d)")
}

// WithJVM is WithClasspath for a command that also starts JVMs.
func WithJVM(cmd *cobra.Command) {
	WithClasspath(cmd)
	cmd.Flags().StringArrayP("java", "X", nil, "option for the JVMs of Java plugins, such as -Xmx512m")
}

// Java returns what those flags say, with the given system properties.
func Java(cmd *cobra.Command, properties map[string]string) javaclass.Settings {
	values := func(name string) []string {
		if f := cmd.Flags().Lookup(name); f != nil {
			return f.Value.(interface{ GetSlice() []string }).GetSlice()
		}
		return nil
	}
	s := javaclass.Settings{Home: javaclass.HomeOf(os.Args[0]), Classpath: values("classpath"), PluginsPath: values("plugins-path"), Properties: properties}
	for _, option := range values("java") {
		s.Options = append(s.Options, "-X"+option)
	}
	return s
}
