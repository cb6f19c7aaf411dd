package registry

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/schema"
)

// config is a JSON object, so that what another registry has stored is kept.
type config map[string]any

func (c config) text(name string) string {
	text, _ := c[name].(string)
	return text
}

const levelName = "compatibilityLevel"

const (
	readWrite        = "READWRITE"
	readOnly         = "READONLY"
	readOnlyOverride = "READONLY_OVERRIDE"
	importMode       = "IMPORT"
)

// scopes are those whose settings apply to a subject, the widest first.
func scopes(subject string) []string {
	return []string{":.__GLOBAL:", "", schema.Qualify(schema.ContextOf(subject), ""), subject}
}

func (s *State) effectiveConfig(subject string) config {
	all := config{levelName: "BACKWARD"}
	for _, scope := range scopes(subject) {
		maps.Copy(all, s.configs[scope])
	}
	return all
}

func (s *State) effectiveMode(subject string) string {
	mode := readWrite
	for _, scope := range scopes(subject) {
		if mode != readOnlyOverride {
			mode = cmp.Or(s.modes[scope], mode)
		}
	}
	return mode
}

func (c *call) writable() error {
	if mode := c.effectiveMode(c.subject); mode == readOnly || mode == readOnlyOverride {
		return Refuse(NotPermitted, "Subject '%s' is in read-only mode; PUT /mode changes that", c.subject)
	}
	return nil
}

// setting is the record of the subject's config or mode; nil deletes it.
func (c *call) setting(kind string, value config) Record {
	k := key{Type: kind, Subject: c.subject}
	if value == nil {
		return k.with(nil)
	}
	if c.subject != "" {
		value["subject"] = c.subject
	}
	return k.with(value)
}

// inherits reports whether a GET answers with what applies, and not only with what is set.
func (c *call) inherits() bool {
	_, name := schema.SplitSubject(c.subject)
	return name == "" || c.flag("defaultToGlobal")
}

func (c *call) getConfig() (any, error) {
	switch {
	case c.inherits():
		return c.effectiveConfig(c.subject), nil
	case c.configs[c.subject] == nil:
		return nil, Refuse(noConfig, "Subject '%s' has no config of its own", c.subject)
	}
	return c.configs[c.subject], nil
}

func (c *call) putConfig() (any, error) {
	sent, next := config{}, config{}
	if err := c.read(&sent); err != nil {
		return nil, err
	}
	maps.Copy(next, c.configs[c.subject])
	for name, value := range sent {
		text, isText := value.(string)
		switch {
		case value == nil:
			delete(sent, name)
		case name == "compatibility" || name == levelName:
			if text = strings.ToUpper(text); !slices.Contains(schema.Levels, text) {
				return nil, Refuse(invalidLevel, "Invalid compatibility level: use one of %s", strings.Join(schema.Levels, ", "))
			}
			sent[name], next[levelName] = text, text
		case isText && (name == "alias" || name == "compatibilityGroup"), name == "normalize" && (value == true || value == false),
			value == false && (name == "validateFields" || name == "validateRules"):
			next[name] = value
		default:
			return nil, Refuse(http.StatusUnprocessableEntity, "%.40q is not supported with this value: there are compatibility, compatibilityGroup, normalize and alias", name)
		}
	}
	c.write(c.setting(configKey, next))
	return sent, c.writable()
}

func (c *call) deleteConfig() (any, error) {
	was, err := c.getConfig()
	if err != nil {
		return nil, c.errNoSubject()
	}
	c.write(c.setting(configKey, nil))
	return was, c.writable()
}

func (c *call) getMode() (any, error) {
	if !c.inherits() && c.modes[c.subject] == "" {
		return nil, Refuse(noMode, "Subject '%s' has no mode of its own", c.subject)
	}
	return config{"mode": c.effectiveMode(c.subject)}, nil
}

func (c *call) putMode() (any, error) {
	var sent config
	if err := c.read(&sent); err != nil {
		return nil, err
	}
	mode, modes := strings.ToUpper(sent.text("mode")), []string{readWrite, readOnly, readOnlyOverride, importMode}
	if !slices.Contains(modes, mode) {
		return nil, Refuse(invalidMode, "Invalid mode: use one of %s", strings.Join(modes, ", "))
	}
	if mode == importMode {
		// Ids belong to all subjects, and an import chooses them.
		if err := c.allow(Configure, ""); err != nil {
			return nil, err
		}
		if c.effectiveMode(c.subject) != importMode && !c.flag("force") && len(live(c.within(c.subject))) > 0 {
			return nil, Refuse(NotPermitted, "Cannot import, since there are schemas already; force=true imports beside them")
		}
	}
	c.write(c.setting(modeKey, config{"mode": mode}))
	return config{"mode": mode}, nil
}

func (c *call) deleteMode() (any, error) {
	was, err := c.getMode()
	if err != nil {
		return nil, c.errNoSubject()
	}
	c.write(c.setting(modeKey, nil))
	return was, nil
}
