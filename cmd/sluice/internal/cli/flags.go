package cli

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/topologies/clientprops"
	"github.com/sluicehq/sluice/topologies/javaclass"
)

const (
	commandConfigFlag     = "command-config"
	commandConfigVariable = "SLUICE_COMMAND_CONFIG"
)

// WithCommandConfig gives cmd the flag --command-config, unless it has it: some commands
// use both Kafka's protocol and the admin API.
func WithCommandConfig(cmd *cobra.Command) {
	if cmd.Flags().Lookup(commandConfigFlag) == nil {
		cmd.Flags().String(commandConfigFlag, "", "file of Kafka client properties, with the TLS and SASL settings ("+commandConfigVariable+")")
	}
}

// CommandConfig returns the path of the client properties file, or "" if there is none.
// fromFlag is false if the environment names it.
func CommandConfig(cmd *cobra.Command) (path string, fromFlag bool) {
	if flag := cmd.Flags().Lookup(commandConfigFlag); flag != nil && flag.Changed {
		return flag.Value.String(), true
	}
	return os.Getenv(commandConfigVariable), false
}

// ReadClientProperties reads a file of Kafka client properties, and warns on stderr of
// trailing comments and invisible characters.
func ReadClientProperties(cmd *cobra.Command, path string, side clientprops.Side) ([]clientprops.Setting, error) {
	settings, err := clientprops.ReadFile(path, side)
	for _, s := range settings {
		if warning := s.Warning(); warning != "" {
			cmd.PrintErrln("warning:", warning)
		}
	}
	return settings, err
}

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
			return f.Value.(pflag.SliceValue).GetSlice()
		}
		return nil
	}
	s := javaclass.Settings{Home: javaclass.HomeOf(os.Args[0]), Classpath: values("classpath"), PluginsPath: values("plugins-path"), Properties: properties}
	for _, option := range values("java") {
		s.Options = append(s.Options, "-X"+option)
	}
	return s
}

// WithOffsetGap adds --offset-gap. Without that flag, *offsets stays nil.
func WithOffsetGap(cmd *cobra.Command, offsets **int64) {
	cmd.Flags().Var(gapValue{offsets}, "offset-gap", "skip `N` offsets in each partition (default: by its peak rate)")
}

type gapValue struct{ offsets **int64 }

func (gapValue) Type() string { return "int" }

func (v gapValue) String() string {
	if *v.offsets == nil {
		return ""
	}
	return strconv.FormatInt(**v.offsets, 10)
}

func (v gapValue) Set(text string) error {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return errors.New("want a whole number of offsets")
	}
	*v.offsets = &n
	return lineage.CheckFixedGap(&n, false)
}

// GapRange describes the sizes of some offset gaps.
func GapRange(least, most int64) string {
	if most > least {
		return fmt.Sprintf("%d to %d offsets", least, most)
	}
	return fmt.Sprintf("%d offsets", least)
}

var (
	// patternToken matches one part of a regular expression in which a comma separates nothing:
	// \Q...\E, an escape, a character class or a repetition. Otherwise it matches one character.
	patternToken = regexp.MustCompile(`(?s)^(?:\\Q.*?\\E|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]|\{\d+,\d*\}|.)`)
	// quotedField matches a CSV field in quotes, and the comma after it.
	quotedField = regexp.MustCompile(`^"((?:[^"]|"")*)"(,|$)`)
)

// SplitPatterns splits a list of regular expressions at the commas that are part of none.
func SplitPatterns(list string) (patterns []string) {
	for more := true; more; {
		var pattern string
		pattern, list, more = cutPattern(list, true)
		patterns = append(patterns, pattern)
	}
	return patterns
}

// CommasAsAlternatives reads a comma as Kafka's tools do, as "|", unless it has another meaning.
func CommasAsAlternatives(expression string) string {
	first, rest, more := cutPattern(expression, false)
	if !more {
		return first
	}
	return first + "|" + CommasAsAlternatives(rest)
}

// cutPattern is strings.Cut for the first separating comma. keepGroups skips those in parentheses.
func cutPattern(list string, keepGroups bool) (pattern, rest string, more bool) {
	depth := 0
	for at := 0; at < len(list); {
		token := patternToken.FindString(list[at:])
		switch {
		case token == "(" && keepGroups:
			depth++
		case token == ")" && depth > 0:
			depth--
		case token == "," && depth == 0:
			return list[:at], list[at+1:], true
		}
		at += len(token)
	}
	return list, "", false
}

// WithPatterns adds a repeatable flag for a list of regular expressions. Each may be quoted as in CSV.
func WithPatterns(cmd *cobra.Command, patterns *[]string, name, usage string) {
	cmd.Flags().Var((*patternList)(patterns), name, usage)
}

type patternList []string

func (l *patternList) Set(list string) error {
	list = strings.Trim(list, "\r\n")
	for more := list != ""; more; {
		var pattern string
		switch quoted := quotedField.FindStringSubmatch(list); {
		case quoted != nil:
			pattern = strings.ReplaceAll(quoted[1], `""`, `"`)
			list, more = list[len(quoted[0]):], quoted[2] != ""
		case list != "" && list[0] == '"':
			return errors.New("a quoted pattern needs a closing quote, then a comma or the end")
		default:
			pattern, list, more = cutPattern(list, true)
		}
		if strings.Contains(pattern, "\n") {
			return errors.New("separate the patterns with commas, not with line breaks")
		}
		*l = append(*l, pattern)
	}
	return nil
}

func (l *patternList) String() string { return strings.Join(*l, ",") }

// Type is that of pflag's own lists, which help and completion know.
func (*patternList) Type() string { return "stringSlice" }
