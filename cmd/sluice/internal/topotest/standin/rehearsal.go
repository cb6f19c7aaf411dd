package standin

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/pipeline/rehearsal"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// rehearse has the nodes pass each event to the user's sink before its stand-in gets it: see package
// rehearsal. The sink has c's values so far, the user's properties with the listed names, and then
// local, which must replace all that could reach production. A name that ends in a dot is a prefix.
func (c *component) rehearse(listed string, local map[string]string) {
	properties := maps.Clone(c.values)
	for name, v := range c.Settings.Values() {
		if isAmong(name, strings.Fields(listed)) {
			properties[name] = v.Text
		}
	}
	maps.Copy(properties, local)
	described := rehearsal.Sink{Properties: properties, Dir: c.dir("real-staging")}
	for _, sink := range c.agent.Sinks {
		if sink.Name == c.Name || sink.Of == c.Name {
			c.r.real[c.agent.Name+"/"+sink.Name] = described
		}
	}
}

// afterRehearsal completes what a report says of c's stand-in.
func (c *component) afterRehearsal(with string) string {
	if _, rehearsed := c.r.real[c.agent.Name+"/"+c.Name]; rehearsed {
		return with + ", for the events that the real serializer takes"
	}
	return with
}

// rehearseFiles is rehearse for a file sink, if the serializer that property names can refuse an event.
func (c *component) rehearseFiles(property string, local map[string]string) {
	schemaURL, schemaFile := property+".schemaURL", property+".schemaFile"
	switch c.part(kinds.Serializer, property) {
	case "parquet":
		if c.Settings.String(schemaFile) != "" {
			local[schemaFile] = c.findSchema(schemaFile)
		}
	case "AvroEventSerializer":
		if c.Settings.String(schemaURL) != "" { // bodies are not checked against it
			local[schemaURL] = filepath.Join(c.dir("real-schema"), "any.avsc")
			c.ok(os.WriteFile(local[schemaURL], []byte(`"bytes"`), 0o600))
		}
	default:
		return
	}
	c.rehearse(property+" "+property+".", local)
}

// findSchema returns the absolute path of the file that property names, or of one with its name beside the topology.
func (c *component) findSchema(property string) string {
	named, beside := c.Settings.Path(property), filepath.Dir(c.Pos.File)
	for _, path := range []string{named, filepath.Join(beside, named), filepath.Join(beside, filepath.Base(named))} {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			path, err = filepath.Abs(path)
			c.ok(err)
			return path
		}
	}
	c.fail(property, "the test checks events against the schema %s, which is not on this machine; put a copy named %s beside the topology", named, filepath.Base(named))
	return ""
}

// icebergSink rehearses with new tables. Production's columns are unknown, so addColumns is left out.
func icebergSink(c *component) {
	c.rehearse("table mode input unwrap timeField timeZone headerColumns", map[string]string{"warehouse": "file://" + c.dir("real")})
	swapForCollector(c)
}

// isAmong reports whether name is one of names, or begins with one that ends in a dot.
func isAmong(name string, names []string) bool {
	return slices.ContainsFunc(names, func(listed string) bool {
		return name == listed || strings.HasSuffix(listed, ".") && strings.HasPrefix(name, listed)
	})
}
