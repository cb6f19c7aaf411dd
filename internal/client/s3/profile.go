package s3

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluicehq/sluice/internal/text/textfile"
)

// profiles are the shared credentials and config files of the AWS tools.
type profiles struct {
	name     string // of the selected profile
	explicit bool   // it was selected by name
	config   string // path
	keys     string // path of the credentials file
	// sections has "profile NAME" and "services NAME". A nested setting is "outer.inner".
	sections map[string]map[string]string
}

func loadProfiles(keysFile, name string) (*profiles, error) {
	inHome := func(file string) string {
		home, err := os.UserHomeDir()
		if err != nil {
			return ""
		}
		return filepath.Join(home, ".aws", file)
	}
	name = cmp.Or(name, os.Getenv("AWS_PROFILE"), os.Getenv("AWS_DEFAULT_PROFILE"))
	return profiles{
		name: cmp.Or(name, "default"), explicit: name != "",
		config: cmp.Or(os.Getenv("AWS_CONFIG_FILE"), inHome("config")),
		keys:   cmp.Or(keysFile, os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), inHome("credentials")),
	}.reload()
}

// reload returns a copy with what the files hold now.
func (p profiles) reload() (*profiles, error) {
	p.sections = map[string]map[string]string{}
	if err := errors.Join(p.read(p.config, ""), p.read(p.keys, "profile ")); err != nil {
		return nil, err
	}
	if p.explicit && p.sections["profile "+p.name] == nil {
		return nil, fmt.Errorf("AWS profile %q is in neither %s nor %s", p.name, p.keys, p.config)
	}
	return &p, nil
}

// read adds a file. It may be missing, or unreadable unless a profile was named: a service
// often has a HOME that it cannot enter. Errors give no text of the file, which is secret.
func (p *profiles) read(path, sectionPrefix string) error {
	text, err := os.ReadFile(path)
	if path == "" || errors.Is(err, fs.ErrNotExist) || err != nil && !p.explicit {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read AWS profiles: %w", err)
	}
	var section map[string]string
	var outer string // the last key without a value, under which indented keys nest
	for i, raw := range strings.Split(string(textfile.Clean(text)), "\n") {
		line := strings.TrimSpace(raw)
		key, value, isSetting := strings.Cut(line, "=")
		key, value = strings.ToLower(strings.TrimSpace(key)), strings.TrimSpace(value)
		switch {
		case line == "" || line[0] == '#' || line[0] == ';':
		case line[0] == '[' && strings.Contains(line, "]"):
			section, outer = p.section(sectionPrefix+line[1:strings.Index(line, "]")]), ""
		case !isSetting || section == nil:
			return fmt.Errorf("%s:%d: expected [PROFILE] or KEY = VALUE", path, i+1)
		case outer != "" && (raw[0] == ' ' || raw[0] == '\t'):
			section[outer+"."+key] = value
		case value == "":
			outer = key
		default:
			section[key], outer = value, ""
		}
	}
	return nil
}

func (p *profiles) section(name string) map[string]string {
	if name = strings.Join(strings.Fields(name), " "); name == "default" {
		name = "profile default"
	}
	if p.sections[name] == nil {
		p.sections[name] = map[string]string{}
	}
	return p.sections[name]
}

// get returns a setting of the selected profile.
func (p *profiles) get(key string) string { return p.sections["profile "+p.name][key] }

func (p *profiles) serviceEndpoint() string {
	return p.sections["services "+p.get("services")]["s3.endpoint_url"]
}
