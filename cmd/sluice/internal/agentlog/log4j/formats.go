package log4j

import (
	"cmp"
	"errors"
	"path/filepath"
	"strings"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

const maxFileBytes = 256 << 10

// document is a configuration in any of the formats.
type document struct {
	variables
	loggers   map[string]logger // "" is the root
	appenders map[string]*node  // by name in lower case
	// skipped names what was not applied.
	skipped []string
}

type logger struct {
	level    string
	refs     []appenderRef
	isolated bool // additivity is false
}

type appenderRef struct{ name, level string }

func newDocument(system map[string]string) *document {
	return &document{
		variables: variables{own: map[string]string{}, system: system, used: map[string]bool{}},
		loggers:   map[string]logger{},
		appenders: map[string]*node{},
	}
}

func (d *document) read(path string) error {
	text, err := textfile.ReadRegular(path, maxFileBytes)
	if err != nil {
		return err
	}
	if d.location, err = filepath.Abs(path); err != nil {
		return err
	}
	if strings.EqualFold(filepath.Ext(path), ".xml") {
		err = d.parseXML(text)
	} else {
		err = d.parseProperties(path, text)
	}
	if err == nil && len(d.loggers) == 0 {
		err = errors.New("it has no logger in the format of log4j.properties, log4j2.properties or log4j2.xml")
	}
	return err
}

func (d *document) parseXML(text []byte) error {
	tree, err := treeOfXML(text)
	if err != nil {
		return err
	}
	root := tree.child("Configuration")
	for _, p := range root.child("Properties").all() {
		d.own[p.get("name")] = cmp.Or(p.text(), p.get("value"))
	}
	d.addVersion2(root.child("Appenders").all(), root.child("Loggers").all())
	return nil
}

func (d *document) parseProperties(path string, text []byte) error {
	settings, err := clientprops.Parse(path, text, "")
	if err != nil {
		return err
	}
	tree := treeOfProperties(settings)
	if tree.child("log4j") != nil {
		d.addVersion1(settings, tree.child("log4j"))
		return nil
	}
	for _, s := range settings {
		if name, ok := strings.CutPrefix(s.Name, "property."); ok {
			d.own[name] = s.Value
		}
	}
	d.addVersion2(tree.child("appender").all(), append(tree.find("rootLogger"), tree.child("logger").all()...))
	return nil
}

func (d *document) addVersion1(settings []clientprops.Setting, tree *node) {
	d.version1 = true
	d.own["flume.log.dir"] = "./logs"
	d.own["flume.log.file"] = "flume.log"
	for _, s := range settings {
		d.own[s.Name] = s.Value
	}
	for _, a := range tree.child("appender").all() {
		class := a.text()
		a.add("type", strings.TrimSuffix(class[strings.LastIndex(class, ".")+1:], "Appender"))
		d.appenders[strings.ToLower(a.name)] = a
	}
	for _, s := range settings {
		section, name, _ := strings.Cut(strings.TrimPrefix(s.Name, "log4j."), ".")
		switch section {
		case "rootLogger", "rootCategory", "logger", "category":
			l := parseLogger(d.expand(s.Value))
			l.isolated = d.isFalse(d.own["log4j.additivity."+name])
			d.loggers[name] = l
		}
	}
}

func (d *document) addVersion2(appenders, loggers []*node) {
	for _, a := range appenders {
		d.appenders[strings.ToLower(d.expand(a.get("name")))] = a
	}
	for _, n := range loggers {
		l := parseLogger(d.expand(cmp.Or(n.get("level"), n.get("levelAndRefs"), n.text())))
		l.refs = append(l.refs, d.refsBelow(n)...)
		l.isolated = d.isFalse(n.get("additivity"))
		d.loggers[n.get("name")] = l
	}
}

func (d *document) refsBelow(n *node) (refs []appenderRef) {
	for _, c := range n.all() {
		if name := c.get("ref"); name != "" {
			refs = append(refs, appenderRef{d.expand(name), d.expand(c.get("level"))})
		}
		refs = append(refs, d.refsBelow(c)...)
	}
	return refs
}

func (d *document) isFalse(text string) bool { return strings.EqualFold(d.expand(text), "false") }

// parseLogger reads "LEVEL, APPENDER, …".
func parseLogger(text string) logger {
	words := strings.Split(text, ",")
	l := logger{level: strings.TrimSpace(words[0])}
	for _, name := range words[1:] {
		if name = strings.TrimSpace(name); name != "" {
			l.refs = append(l.refs, appenderRef{name: name})
		}
	}
	return l
}
