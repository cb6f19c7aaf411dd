package kerberos

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/bounded"
	"github.com/sluicehq/sluice/internal/text/textfile"
)

const (
	maxFileBytes    = 16 << 20 // krb5.conf, keytab or ticket cache
	maxIncludeDepth = 8
	maxSectionDepth = 16
)

// profile holds files in the syntax of krb5.conf. A key is the path of a relation
// (section, subsections, name), and its values are in the order in which they were read.
//
// gokrb5's parser is not used: it ignores includes and rejects files that MIT and Java accept.
type profile map[string][]string

func profileKey(path ...string) string { return strings.Join(path, "\n") }

func (p profile) all(path ...string) []string { return p[profileKey(path...)] }

// list returns the values of a relation, of which a line may have several.
func (p profile) list(path ...string) []string {
	return strings.Fields(strings.ReplaceAll(strings.Join(p.all(path...), " "), ",", " "))
}

// first returns the value that counts when a relation is given more than once.
func (p profile) first(path ...string) string {
	if values := p.all(path...); len(values) > 0 {
		return values[0]
	}
	return ""
}

func readFile(path string) ([]byte, error) {
	// Opening a FIFO would block.
	if info, err := os.Stat(path); err == nil && (info.IsDir() || info.Mode()&os.ModeNamedPipe != 0) {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	return bounded.ReadFile(path, maxFileBytes)
}

func (p profile) load(path string, depth int) error {
	if depth > maxIncludeDepth {
		return fmt.Errorf("%s: includes are nested more than %d deep", path, maxIncludeDepth)
	}
	text, err := readFile(path)
	if err != nil {
		return err
	}
	return p.parse(path, string(text), func(directive, target string) error {
		if directive == "include" {
			return p.load(target, depth+1)
		}
		return p.loadDir(target, depth+1)
	})
}

// includedName matches the files that includedir reads; editors' backups do not match.
var includedName = regexp.MustCompile(`^([A-Za-z0-9_-]+|[^.].*\.conf)$`)

func (p profile) loadDir(dir string, depth int) error {
	entries, err := os.ReadDir(dir)
	if os.IsNotExist(err) {
		return nil // a host's krb5.conf is often mounted into a container without its directories
	}
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if entry.IsDir() || !includedName.MatchString(entry.Name()) {
			continue
		}
		if err := p.load(filepath.Join(dir, entry.Name()), depth); err != nil && !os.IsNotExist(err) {
			return err
		}
	}
	return nil
}

func (p profile) parse(name, text string, include func(directive, target string) error) error {
	var open []string // the section and its open subsections
	rest := string(textfile.Clean([]byte(text)))
	for number := 1; rest != ""; number++ {
		var line string
		line, rest, _ = strings.Cut(rest, "\n")
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		word := strings.Fields(line)[0]
		tag, value, isRelation := strings.Cut(line, "=")
		switch {
		case word == "include" || word == "includedir":
			if err := include(word, strings.TrimSpace(line[len(word):])); err != nil {
				return fmt.Errorf("%s:%d: %w", name, number, err)
			}
		case line[0] == '[':
			section, _, closed := strings.Cut(line[1:], "]")
			if !closed {
				return fmt.Errorf("%s:%d: the section name lacks its ]", name, number)
			}
			open = []string{strings.ToLower(strings.TrimSpace(section))}
		case len(open) == 0: // text before the first section is ignored
		case line[0] == '}':
			if len(open) == 1 {
				return fmt.Errorf("%s:%d: } without {", name, number)
			}
			open = open[:len(open)-1]
		case line[0] == '{': // belongs to the "name =" of the line before
			if len(open) == 1 {
				return fmt.Errorf("%s:%d: { without a name", name, number)
			}
		case !isRelation:
			return fmt.Errorf("%s:%d: want name = value", name, number)
		default:
			tag, value = strings.TrimSuffix(strings.TrimSpace(tag), "*"), relationValue(value)
			key := profileKey(profileKey(open...), tag)
			if value == "{" || value == "" && strings.HasPrefix(strings.TrimSpace(rest), "{") {
				if open = append(open, tag); len(open) > maxSectionDepth {
					return fmt.Errorf("%s:%d: braces are nested more than %d deep", name, number, maxSectionDepth)
				}
			} else if value != "" {
				p[key] = append(p[key], value)
			}
		}
	}
	return nil
}

// relationValue removes quotes, or else a trailing comment.
func relationValue(s string) string {
	s = strings.TrimSpace(s)
	if quoted, ok := strings.CutPrefix(s, `"`); ok {
		s, _, _ = strings.Cut(quoted, `"`)
		return s
	}
	for _, comment := range []string{" #", "\t#", " ;", "\t;"} {
		s, _, _ = strings.Cut(s, comment)
	}
	return strings.TrimSpace(s)
}
