package topologies

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies/internal/redact"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Edit is the old and the new value of a property or topic config, with secrets masked.
type Edit struct {
	Part     string `json:"part"` // as Change.Part
	Property string `json:"property"`
	Old      string `json:"old"`
	New      string `json:"new"`
	// OldIsDefault and NewIsDefault say that the value is not set, so the default applies.
	OldIsDefault bool `json:"oldIsDefault,omitempty"`
	NewIsDefault bool `json:"newIsDefault,omitempty"`
}

// componentEdits lists what differs between two forms of the component at path.
func componentEdits(path string, a, b *Component) []Edit {
	var all []Edit
	if sameKind(a.Kind, b.Kind) {
		all = settingEdits(path, a.Kind, a.Settings, b.Settings)
	} else if a.Kind != nil && b.Kind != nil {
		all = []Edit{{Part: path, Property: "type", Old: a.Kind.Name, New: b.Kind.Name}}
	}
	if !slices.Equal(a.Channels, b.Channels) {
		all = append(all, Edit{Part: path, Property: "channels", Old: strings.Join(a.Channels, " "), New: strings.Join(b.Channels, " ")})
	}
	return all
}

func settingEdits(path string, kind *kinds.Kind, a, b Settings) (all []Edit) {
	for _, name := range changedProperties(kind, a, b) {
		e := Edit{Part: path, Property: name}
		e.Old, e.OldIsDefault = shownSetting(a, name)
		e.New, e.NewIsDefault = shownSetting(b, name)
		all = append(all, e)
	}
	return all
}

func shownSetting(s Settings, name string) (text string, isDefault bool) {
	v, set := s.Value(s.Written(name))
	switch {
	case !set:
		return s.String(name), true
	case redact.IsSecret(name), name == "command": // its arguments may be passwords
		return redact.Mask, false
	}
	return v.Shown(), false
}

// deletes says how b deletes data that a, which it replaces, kept; "" if it does not.
// a is nil for a new component.
func deletes(a, b *Component) string {
	if b.Kind == nil {
		return ""
	}
	// What a did to another channel or directory is no precedent.
	fresh := a == nil || !sameKind(a.Kind, b.Kind) || b.Kind.Name == "null" && !slices.Equal(a.Channels, b.Channels) ||
		b.Kind.Name == "spooldir" && a.Settings.String("spoolDir") != b.Settings.String("spoolDir")
	becomes := func(name, value string) bool {
		is := func(c *Component) bool { return strings.EqualFold(strings.TrimSpace(c.Settings.String(name)), value) }
		return is(b) && (fresh || !is(a))
	}
	switch {
	case b.Kind.Name == "null" && fresh:
		return "a null sink discards all events of its channel, those that wait there too"
	case b.Kind.Name == "spooldir" && becomes("deletePolicy", "immediate"):
		return "files are deleted once they are read"
	case becomes("deadLetter.whenFull", "discard"):
		return "dead letters are discarded while their queue is full"
	}
	return ""
}

// inputFile matches the properties that name a file which a component reads when it starts.
var inputFile = regexp.MustCompile(`(?i)((schema|mapping|template|key)file|schemaurl|keystore|truststore|keytab|store\.location)$`)

// inputFileMax bounds a file whose changes are noticed.
const inputFileMax = 16 << 20

// DigestFiles reads the schemas, keys and certificates that the sources and sinks of t name
// on this machine, so that Diff restarts a component whose file has changed.
func (t *Topology) DigestFiles() {
	for _, a := range t.Agents {
		for _, components := range [][]Component{a.Sources, a.Sinks} {
			for i := range components {
				components[i].files = digests(components[i].Settings)
			}
		}
	}
}

// FileDigests has what DigestFiles found, in hex, by "keystore of agent/a1/source/r1".
func (t *Topology) FileDigests() map[string]string {
	all := map[string]string{}
	for _, a := range t.Agents {
		for category, components := range map[kinds.Category][]Component{kinds.Source: a.Sources, kinds.Sink: a.Sinks} {
			for _, c := range components {
				for name, sum := range c.files {
					all[name+" of "+Change{Agent: a.Name, Category: category, Name: c.Name}.Part()] = hex.EncodeToString(sum[:])
				}
			}
		}
	}
	return all
}

// ReadsFiles says whether t names a file that DigestFiles looks for.
func (t *Topology) ReadsFiles() bool {
	return slices.ContainsFunc(t.Agents, func(a Agent) bool {
		return slices.ContainsFunc(slices.Concat(a.Sources, a.Sinks), func(c Component) bool {
			return slices.ContainsFunc(slices.Collect(maps.Keys(c.Settings.Values())), inputFile.MatchString)
		})
	})
}

func digests(s Settings) map[string][sha256.Size]byte {
	all := map[string][sha256.Size]byte{}
	for name := range s.Values() {
		if !inputFile.MatchString(name) {
			continue
		}
		// Validation reports a file that cannot be read, and the component retries it.
		if data, err := textfile.ReadRegular(strings.TrimPrefix(s.Path(name), "file:"), inputFileMax); err == nil {
			all[name] = sha256.Sum256(data)
		}
	}
	return all
}

// changedFiles are the properties whose files differ. A file that has gone is no reason to
// stop a component that works.
func changedFiles(a, b *Component) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(b.files)), func(name string) bool { return a.files == nil || a.files[name] == b.files[name] })
}
