package flumeng

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/topologies/clientprops"
)

// OptsFiles are the places of flume.opts, in Flume's order.
func OptsFiles(confDir string) []string {
	files := []string{"/etc/flume/flume.opts"}
	if confDir != "" {
		files = append(files, filepath.Join(confDir, "flume.opts"))
	}
	return files
}

// ApplyOpts gives the flags of agent that the command line leaves out their values from
// the first of files that can be read.
func ApplyOpts(flags *pflag.FlagSet, files []string, notes io.Writer) error {
	i := slices.IndexFunc(files, func(path string) bool { return unix.Access(path, unix.R_OK) == nil })
	if i < 0 {
		return nil
	}
	settings, err := clientprops.ReadFile(files[i], "")
	if err != nil {
		return err
	}
	say(notes, "options: %s", files[i])
	for _, s := range settings {
		name := longName(s.Name)
		if name == "" {
			return fmt.Errorf("%s: %q is no option of flume-ng agent; write a name without dashes, such as conf-file", files[i], s.Name)
		}
		flag := flags.Lookup(name)
		if flag == nil || flag.Changed { // a command other than agent has only some of them
			continue
		}
		if !takesValue(flag) {
			s.Value = strconv.FormatBool(slices.Contains([]string{"yes", "true", "1"}, strings.ToLower(s.Value)))
		}
		if err := flags.Set(name, s.Value); err != nil {
			return fmt.Errorf("%s: %w", files[i], err)
		}
	}
	return nil
}

// longName returns the long name of an option of Flume's agent, or "".
func longName(name string) string {
	for long, short := range mainOptions["agent"] {
		if name == long || name == short && short != "" {
			return long
		}
	}
	return ""
}
