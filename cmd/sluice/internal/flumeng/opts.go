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
	r := rewriter{flags: flags, options: mainOptions["agent"]}
	for _, s := range settings {
		flag, _ := r.lookup("-"+s.Name, true)
		if flag == nil {
			return fmt.Errorf("%s: %q is no option of flume-ng agent; see sluice agent --help", files[i], s.Name)
		}
		value := s.Value
		if !takesValue(flag) {
			value = strconv.FormatBool(slices.Contains([]string{"yes", "true", "1"}, strings.ToLower(value)))
		}
		if _, ofMain := r.options[flag.Name]; !ofMain {
			return fmt.Errorf("%s: %s can only be given on the command line", files[i], s.Name)
		}
		if !flag.Changed {
			if err := flags.Set(flag.Name, value); err != nil {
				return fmt.Errorf("%s: %w", files[i], err)
			}
		}
	}
	return nil
}
