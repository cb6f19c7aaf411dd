package flumeng

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
)

// Script holds the options that flume-ng itself reads, whatever its command.
type Script struct {
	ConfDir string   // -c
	Defines []string // -D
}

// AddFlags gives cmd -c and -D.
func (s *Script) AddFlags(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&s.ConfDir, "conf", "c", "", "Flume's configuration directory, with flume-env.sh and Hadoop's core-site.xml")
	cli.WithProperties(cmd, &s.Defines)
}

// Run sets the process up as flume-ng and the JVM would, and returns the system
// properties. Without allowExec it only mentions flume-env.sh.
func (s *Script) Run(cmd *cobra.Command, allowExec bool) (properties map[string]string, err error) {
	inherited, javaOpts := os.Getenv("JAVA_OPTS"), ""
	if s.ConfDir != "" {
		if s.ConfDir, err = filepath.Abs(s.ConfDir); err != nil {
			return nil, err
		}
		if err := os.Setenv("FLUME_CONF_DIR", s.ConfDir); err != nil { // for hdfs sinks and Java plugins
			return nil, err
		}
		if javaOpts, err = runEnv(cmd.Context(), s.ConfDir, allowExec, cmd.ErrOrStderr()); cmd.Context().Err() != nil {
			return nil, &cli.ExitError{Code: cli.ExitInterrupted}
		} else if err != nil {
			return nil, &cli.ExitError{Code: cli.ExitConfig, Err: err}
		}
	}
	if properties, err = systemProperties(javaOpts, s.Defines); err != nil {
		return nil, err
	}
	noteInherited(inherited, properties, cmd.ErrOrStderr())
	return properties, Apply(properties, cmd.ErrOrStderr())
}

// MonitoringFromEnvironment reports whether a flume.monitoring.* property is not from a -D flag.
func (s *Script) MonitoringFromEnvironment(properties map[string]string) bool {
	for name, value := range properties {
		if strings.HasPrefix(name, "flume.monitoring.") && !slices.Contains(s.Defines, name+"="+value) {
			return true
		}
	}
	return false
}

// Scan finds flume-ng's own options in arguments that may not parse. It does not run flume-env.sh.
func Scan(args []string) (confDir string, classpath []string, properties map[string]string, dryRun bool) {
	var defines []string
	for i, word := range args {
		switch {
		case word == "-d", word == "--dryrun":
			dryRun = true
		case (word == "-c" || word == "--conf") && i+1 < len(args):
			confDir = args[i+1]
		case strings.HasPrefix(word, "--conf="):
			confDir = strings.TrimPrefix(word, "--conf=")
		case (word == "-C" || word == "--classpath") && i+1 < len(args):
			classpath = append(classpath, args[i+1])
		case strings.HasPrefix(word, "--classpath="):
			classpath = append(classpath, strings.TrimPrefix(word, "--classpath="))
		case strings.HasPrefix(word, "-D") && len(word) > 2:
			defines = append(defines, word[2:])
		}
	}
	properties, _ = systemProperties("", defines) // the command has reported a bad one
	return confDir, classpath, properties, dryRun
}
