package flumeng

import (
	"errors"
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
// the first of files that can be read. The file may be meant for a Flume on the same
// machine, so what cannot be used in it is only a warning.
func ApplyOpts(flags *pflag.FlagSet, files []string, notes io.Writer) {
	i := slices.IndexFunc(files, func(path string) bool { return unix.Access(path, unix.R_OK) == nil })
	if i < 0 {
		return
	}
	settings, err := clientprops.ReadFile(files[i], "")
	if err != nil {
		say(notes, "warning: %s is ignored: %v", files[i], err)
		return
	}
	say(notes, "options: %s", files[i])
	located := slices.ContainsFunc(locationFlags, flags.Changed)
	for _, s := range settings {
		if err := applyOpt(flags, s.Name, s.Value, located); err != nil {
			say(notes, "warning: %s: %q is ignored: %v", files[i], s.Name, err)
		}
	}
}

// locationFlags say where the configuration is.
var locationFlags = []string{"conf-file", "conf-uri", "zkConnString"}

// applyOpt sets one flag. located is whether the command line has one of locationFlags.
func applyOpt(flags *pflag.FlagSet, name, value string, located bool) error {
	name = longName(name)
	flag := flags.Lookup(name)
	switch {
	case name == "":
		return errors.New("flume-ng agent has no such option; write a name without dashes, such as conf-file")
	case flag == nil || flag.Changed: // a command other than agent has only some of them
		return nil
	case name == "auth-provider":
		return errors.New("sluice runs no authorization class; use conf-user and conf-password")
	case located && slices.Contains(locationFlags, name):
		return errors.New("the command line names the configuration")
	case !takesValue(flag):
		value = strconv.FormatBool(slices.Contains([]string{"yes", "true", "1"}, strings.ToLower(value)))
	case name == "poll-interval": // pflag would store 0
		if n, err := strconv.Atoi(value); err != nil || n < 0 {
			return errors.New("want a number of seconds")
		}
	}
	return flags.Set(name, value)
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
