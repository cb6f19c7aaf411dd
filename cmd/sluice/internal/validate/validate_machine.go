package validate

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies"
)

// machineNotes tell what the components of t need and would not find here. They are
// notes, because a file is often validated on another machine than it runs on.
func machineNotes(t *topologies.Topology) (notes []topologies.Fault) {
	for i := range t.Agents {
		a := &t.Agents[i]
		for _, c := range slices.Concat(a.Sources, a.Channels, a.Sinks) {
			if c.Kind == nil {
				continue
			}
			for _, n := range needsOf(c) {
				value, ok := c.Settings.Value(n.property)
				if !ok || value.Secret || n.err == nil {
					continue
				}
				notes = append(notes, topologies.Fault{
					Code: "SL0341", Severity: topologies.Note, Agent: a.Name, Pos: value.Pos,
					Message: fmt.Sprintf("%s %q would not be ready on this machine: %v", c.Kind.Category, c.Name, n.err),
				})
			}
		}
	}
	return notes
}

// requirement is what a property names outside the configuration, and why it is not met.
type requirement struct {
	property string
	err      error
}

func needsOf(c topologies.Component) (needs []requirement) {
	s := c.Settings
	switch c.Kind.Name {
	case "exec":
		for _, property := range []string{"shell", "command"} {
			if argv := s.List(property); len(argv) > 0 {
				_, err := exec.LookPath(argv[0])
				return []requirement{{property, err}}
			}
		}
	case "spooldir":
		if dir := s.String("spoolDir"); !strings.Contains(dir, "://") {
			return []requirement{{"spoolDir", isDirectory(dir)}}
		}
	case "journald":
		_, err := exec.LookPath("journalctl")
		return []requirement{{"type", err}, {"directory", isDirectory(s.Path("directory"))}}
	case "file_roll":
		return []requirement{{"sink.directory", isDirectory(s.String("sink.directory"))}}
	case "taildir":
		for _, group := range s.List("filegroups") {
			if pattern := s.String("filegroups." + group); filepath.IsAbs(pattern) {
				if wildcard := strings.IndexAny(pattern, "*?"); wildcard >= 0 {
					pattern = pattern[:wildcard] // the directories from there on may come later
				}
				needs = append(needs, requirement{"filegroups." + group, isDirectory(pattern[:strings.LastIndexByte(pattern, '/')+1])})
			}
		}
	}
	return needs
}

func isDirectory(path string) error {
	switch info, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("directory %q does not exist", path)
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%q is not a directory", path)
	}
	return nil
}
