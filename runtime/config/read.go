package config

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/runtime/internal/serverprops"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/load"
)

// Origin says where a setting's value came from.
type Origin struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	From  string `json:"from"` // default, a file's name or FILE:LINE, a variable's name, or flag
}

// Input is everything that may speak of settings. What stands later in this
// struct wins. The file that the setting server-properties names overrides only Standard.
type Input struct {
	Standard map[string]string // other defaults than the usual ones
	File     string            // a YAML file of name: value; "" is none
	Environ  []string          // as os.Environ has it
	Flags    map[string]string // only those given
	// Properties are Java system properties. They override the -D options in KAFKA_OPTS.
	Properties map[string]string
	// Container means the image's default command without topology files. With kafka-env and no
	// other setting, such a node has the defaults of Kafka's image.
	Container bool
	// StartScript means that kafka-server-start names the file. In the image it then counts as a mounted one.
	StartScript bool
	// Overrides are broker configs as name=value. They win over that file and the KAFKA_* variables.
	Overrides []string
	// EarlierBrokerConfigs are the values of a repeated --broker-configs before the one in Flags, the last first.
	// They are merged with it; a later value of a config wins.
	EarlierBrokerConfigs []Origin
}

// Default returns the settings of a node for which nothing is set: no data directory,
// and no listeners.
func Default() Node {
	n, _, err := Read(Input{})
	if err != nil {
		panic(err) // the table's own defaults are invalid
	}
	return n
}

// Read is the settings that in amounts to. Every error names its place.
func Read(in Input) (Node, []Origin, error) {
	file, err := readFile(in.File)
	if err != nil {
		return Node{}, nil, err
	}
	environ := map[string]string{}
	for _, kv := range in.Environ {
		k, v, _ := strings.Cut(kv, "=")
		environ[k] = v
	}
	given := map[string][]Origin{} // the strongest place first
	for _, s := range settings {
		if v, ok := in.Flags[s.name]; ok {
			given[s.name] = append(given[s.name], Origin{s.name, v, "flag"})
		}
		if v, ok := environ[Variable(s.name)]; ok {
			given[s.name] = append(given[s.name], Origin{s.name, v, Variable(s.name)})
		}
		if v, ok := file[s.name]; ok {
			given[s.name] = append(given[s.name], Origin{s.name, v, in.File})
		}
	}
	kafkas, err := readServerProperties(in, given, environ)
	if err != nil {
		return Node{}, nil, err
	}
	n, origins, err := in.apply(given, kafkas)
	if err != nil && kafkas.Report != nil {
		kafkas.Fail(err, "")
		err = kafkas.Err()
	}
	return n, origins, err
}

// apply sets each setting from the strongest place that has it.
func (in Input) apply(given map[string][]Origin, kafkas *serverprops.Result) (n Node, origins []Origin, err error) {
	for _, s := range settings {
		o := Origin{s.name, s.standard, "default"}
		if v, ok := in.Standard[s.name]; ok {
			o.Value = v
		}
		if v, ok := kafkas.Settings[s.name]; ok {
			o.Value, o.From = v.Value, v.From
		}
		var replaced []Origin
		if places := given[s.name]; places != nil {
			o, replaced = places[0], places[1:]
		}
		if s.name == "broker-configs" && len(in.EarlierBrokerConfigs) > 0 {
			o.Value, err = mergeBrokerConfigs(append([]Origin{o}, in.EarlierBrokerConfigs...))
			if err != nil {
				return Node{}, nil, err
			}
		}
		if err := s.set(&n, o.Value); err != nil {
			return Node{}, nil, fmt.Errorf("%s (%s): %w", o.Name, o.From, err)
		}
		if s.name == "broker-configs" {
			if o.Value, err = withoutSecrets(o, n.Kafka.Configs); err != nil {
				return Node{}, nil, fmt.Errorf("%s (%s): %w", o.Name, o.From, err)
			}
			if err := n.keepSecurity(replaced); err != nil {
				return Node{}, nil, err
			}
			strongest := maps.Clone(n.Kafka.Configs)
			n.adopt(kafkas) // before the settings that override single configs
			if err := n.Kafka.keepRetention(strongest, replaced); err != nil {
				return Node{}, nil, err
			}
		}
		if s.name == "tier-backup-grace" {
			n.Tier.BackupGraceOmitted = o.From == "default"
		}
		o.Value = topologies.Redact(o.Value)
		origins = append(origins, o)
	}
	if err := n.check(); err != nil {
		return Node{}, nil, err
	}
	if err := n.checkRevocation(kafkas.System); err != nil {
		return Node{}, nil, err
	}
	if err := n.fillJAAS(kafkas); err != nil {
		return Node{}, nil, err
	}
	return n, origins, nil
}

// settingsDir stands for the directory of a settings file in its values, so that the file can
// be moved together with the certificates that it names.
const settingsDir = "${settings.dir}"

// fileMax bounds a settings file.
const fileMax = 1 << 20

func readFile(path string) (map[string]string, error) {
	if path == "" {
		return nil, nil
	}
	content, err := textfile.Read(path, fileMax)
	if err != nil {
		return nil, err
	}
	return parseFile(path, content)
}

func parseFile(path string, content []byte) (map[string]string, error) {
	var doc yaml.Node
	if err := yaml.NewDecoder(bytes.NewReader(content)).Decode(&doc); err == io.EOF {
		return nil, nil
	} else if err != nil {
		if _, fault := load.ParseYAML(path, content); fault != nil { // err often names no line, or an earlier one
			return nil, fmt.Errorf("%s:%d: invalid YAML: %s", path, fault.Pos.Line, fault.Message)
		}
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	top := doc.Content[0]
	if top.Kind != yaml.MappingNode {
		return nil, fmt.Errorf("%s:%d: want lines of `name: value`", path, top.Line)
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for i := 0; i+1 < len(top.Content); i += 2 {
		key, value := top.Content[i], top.Content[i+1]
		switch _, twice := values[key.Value]; {
		case !known(key.Value):
			return nil, fmt.Errorf("%s:%d: unknown setting %q; there are: %s", path, key.Line, key.Value, strings.Join(Names(), ", "))
		case value.Kind != yaml.ScalarNode:
			return nil, fmt.Errorf("%s:%d: %s: want one value", path, value.Line, key.Value)
		case twice:
			return nil, fmt.Errorf("%s:%d: %s is set twice", path, key.Line, key.Value)
		}
		values[key.Value] = strings.ReplaceAll(value.Value, settingsDir, dir)
	}
	return values, nil
}

// FileWarnings names the values in a settings file that have an invisible character or typographic quotes.
// [Read] reports the file's errors.
func FileWarnings(path string) (warnings []string) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return nil
	}
	content, _ := textfile.Read(path, fileMax)
	var values map[string]yaml.Node
	if yaml.Unmarshal(content, &values) != nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		value := values[name]
		if value.Style == 0 && textfile.CurlyQuoted(value.Value) {
			warnings = append(warnings, fmt.Sprintf("%s:%d: %q begins with a typographic quote, which is part of the text; write straight quotes", path, value.Line, name))
		}
		if at, char := textfile.Invisible(value.Value); at >= 0 {
			warnings = append(warnings, fmt.Sprintf("%s: %q has the invisible character %s; retype the line", path, name, char))
		}
	}
	return warnings
}

// IsImageData reports whether the data directory is the one that sluice's image sets, and no choice of the user's.
func IsImageData(origins []Origin) bool {
	return slices.Contains(origins, Origin{"data", serverprops.ImageData, Variable("data")})
}
