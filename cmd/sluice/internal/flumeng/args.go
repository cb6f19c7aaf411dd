package flumeng

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
)

// mainOptions are the options of each command's Java class: their long names, which may be
// abbreviated, and their short ones.
var mainOptions = map[string]map[string]string{
	"agent": {
		"name": "n", "conf-file": "f", "conf-uri": "u", "auth-provider": "a", "conf-provider": "prov", "conf-user": "user",
		"conf-password": "pwd", "poll-interval": "i", "backup-directory": "b", "no-reload-conf": "", "zkConnString": "z",
		"zkBasePath": "p", "help": "h",
	},
	"avro-client": {"rpcProps": "P", "port": "p", "host": "H", "filename": "F", "dirname": "", "headerFile": "R", "help": "h"},
}

// Rewrite turns the arguments of flume-ng's commands into a form that pflag reads.
// args starts with the name of a command of root; those of other commands stay as they
// are. As in Flume, words that are neither an option nor its value are ignored; each gets
// a warning in notes.
func Rewrite(root *cobra.Command, args []string, notes io.Writer) ([]string, error) {
	if len(args) == 0 {
		return args, nil
	}
	command, options := []string{args[0]}, mainOptions[args[0]]
	switch {
	case args[0] == "node": // flume-ng's old name for it
		command, options = []string{"agent"}, mainOptions["agent"]
	case len(args) > 1 && args[0] == "import" && args[1] == "flume-channel": // it is given the agent's flags
		command, options = []string{args[0], args[1]}, mainOptions["agent"]
	}
	cmd, _, err := root.Find(command)
	if err != nil || options == nil {
		return args, nil
	}
	cmd.InitDefaultHelpFlag()
	options = maps.Clone(options)
	maps.DeleteFunc(options, func(long, _ string) bool { return cmd.Flags().Lookup(long) == nil })
	r := rewriter{flags: cmd.Flags(), options: options, notes: notes, out: command, rest: args[len(command):]}
	r.strict = args[0] == "import"
	for word, ok := r.next(); ok; word, ok = r.next() {
		if err := r.rewrite(word); err != nil {
			return nil, err
		}
	}
	if len(r.javaAgents) > 0 { // for the JVM of Java plugins
		err = os.Setenv("FLUME_JAVA_OPTS", strings.TrimSpace(os.Getenv("FLUME_JAVA_OPTS")+" "+strings.Join(r.javaAgents, " ")))
	}
	return r.out, err
}

type rewriter struct {
	flags      *pflag.FlagSet
	options    map[string]string
	notes      io.Writer
	out, rest  []string
	javaAgents []string
	// strict leaves stray words for the command to refuse: "dry-run" without its dashes must not import.
	strict bool
}

// next returns the next word that is not for the JVM. flume-ng takes those out first,
// so they may stand even between an option and its value.
func (r *rewriter) next() (string, bool) {
	for len(r.rest) > 0 {
		word := r.rest[0]
		r.rest = r.rest[1:]
		switch {
		case len(word) > 2 && (word[:2] == "-D" || word[:2] == "-X"):
			r.out = append(r.out, word)
		case strings.HasPrefix(word, "-agentlib"), strings.HasPrefix(word, "-agentpath"), strings.HasPrefix(word, "-javaagent"):
			r.javaAgents = append(r.javaAgents, word)
		default:
			return word, true
		}
	}
	return "", false
}

func (r *rewriter) rewrite(word string) error {
	if word == "--" {
		for _, word := range r.rest {
			r.ignore(word)
		}
		r.rest = nil
		return nil
	}
	if len(word) < 2 || word[0] != '-' {
		r.ignore(word)
		return nil
	}
	name, value, hasValue := strings.Cut(word, "=")
	// flume-ng splits its arguments again, so "-n a1" may come as one.
	if fields := strings.Fields(word); strings.ContainsAny(name, " \t\n") {
		if flag, _ := r.lookup(fields[0], true); flag != nil {
			r.rest = append(fields, r.rest...)
			return nil
		}
	}
	// sluice agent -na -f FILE names the agent "a"; flume-ng agent -na a1 abbreviates -name.
	valueFollows := len(r.rest) > 0 && !strings.HasPrefix(r.rest[0], "-")
	flag, err := r.lookup(name, hasValue || valueFollows || strings.HasPrefix(word, "--"))
	switch {
	case err != nil:
		return err
	case flag == nil:
		r.joined(word)
	case hasValue:
		r.set(flag, value)
	default:
		r.take(flag)
	}
	return nil
}

// lookup finds the flag that a word without its value names, with one dash or two. An
// abbreviation of a flag that takes a value counts only if there is one.
func (r *rewriter) lookup(word string, hasValue bool) (*pflag.Flag, error) {
	name := strings.TrimPrefix(word[1:], "-")
	if flag := r.flags.Lookup(name); flag != nil || name == "" {
		return flag, nil
	}
	if flag := r.shorthand(name); flag != nil {
		return flag, nil
	}
	var matches []string
	for long, short := range r.options {
		if name == short {
			return r.flags.Lookup(long), nil
		}
		if strings.HasPrefix(long, name) && (hasValue || !takesValue(r.flags.Lookup(long))) {
			matches = append(matches, long)
		}
	}
	switch slices.Sort(matches); len(matches) {
	case 0:
		return nil, nil
	case 1:
		return r.flags.Lookup(matches[0]), nil
	}
	return nil, fmt.Errorf("%s is ambiguous: write --%s", word, strings.Join(matches, " or --"))
}

func (r *rewriter) shorthand(name string) *pflag.Flag {
	if len(name) != 1 {
		return nil
	}
	return r.flags.ShorthandLookup(name)
}

// joined rewrites an option that is joined to its value or to other options: -namea1, -na1, -dn a1.
func (r *rewriter) joined(word string) {
	for long := range r.options {
		if value, ok := strings.CutPrefix(word, "-"+long); ok && len(value) > 1 && takesValue(r.flags.Lookup(long)) {
			r.set(r.flags.Lookup(long), value)
			return
		}
	}
	r.out = append(r.out, word) // pflag reads it, or reports it
	for i := 1; i < len(word); i++ {
		flag := r.shorthand(word[i : i+1])
		if flag == nil { // what follows may be its value, not a stray word
			r.out, r.rest = append(r.out, r.rest...), nil
			return
		}
		if takesValue(flag) {
			if i == len(word)-1 && len(r.rest) > 0 {
				r.out, r.rest = append(r.out, r.rest[0]), r.rest[1:]
			}
			return
		}
	}
}

// take sets a flag, to the next word if it needs a value.
func (r *rewriter) take(flag *pflag.Flag) {
	if !takesValue(flag) {
		// As a stray word, the false of "--allow-exec false" would be ignored.
		if len(r.rest) > 0 && (r.rest[0] == "true" || r.rest[0] == "false") && r.isOurs(flag) {
			r.set(flag, r.rest[0])
			r.rest = r.rest[1:]
			return
		}
		r.out = append(r.out, "--"+flag.Name)
		return
	}
	value, ok := r.next()
	if !ok {
		r.out = append(r.out, "--"+flag.Name) // pflag says that the value is missing
		return
	}
	// Commons CLI removes the quotes that a service file or a wrapper script leaves.
	if !r.isOurs(flag) && strings.Count(value, `"`) == 2 && value[0] == '"' && value[len(value)-1] == '"' {
		value = value[1 : len(value)-1]
	}
	r.set(flag, value)
}

// isOurs reports whether Flume's Java class lacks the flag.
func (r *rewriter) isOurs(flag *pflag.Flag) bool {
	_, ok := r.options[flag.Name]
	return !ok
}

func (r *rewriter) set(flag *pflag.Flag, value string) {
	r.out = append(r.out, "--"+flag.Name+"="+value)
}

func (r *rewriter) ignore(word string) {
	if r.strict {
		r.out = append(r.out, word)
	} else if strings.TrimSpace(word) != "" {
		cli.SayRedacted(r.notes, "warning: the argument %q is ignored, as in Flume: it is neither an option nor the value of one", word)
	}
}

func takesValue(flag *pflag.Flag) bool { return flag.NoOptDefVal == "" }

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
