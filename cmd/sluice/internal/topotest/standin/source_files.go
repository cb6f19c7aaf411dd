package standin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// fileHeader is the header by which a test names the file that an event is written to.
const fileHeader = "file"

// tailProducer appends lines to the files of a taildir source. root stands for "/".
type tailProducer struct {
	root, file string
	encode     func(string) []byte
}

var wildcards = strings.NewReplacer("**/", "", "**", "test", "*", "test", "?", "x")

func taildirSource(c *component) {
	f := &tailProducer{root: c.dir("root"), encode: c.encoder("inputCharset")}
	for _, group := range c.Settings.List("filegroups") {
		property := "filegroups." + group
		if !c.Settings.Has(property) {
			continue
		}
		dir, pattern := path.Split(c.Settings.String(property))
		name, ok := Sample(pattern, "test")
		if !ok || !filepath.IsLocal(name) || strings.Contains(name, "/") {
			name, pattern = "test.log", `.*`
			c.changed(property, "all files of a scratch directory")
		} else {
			c.moved(property, "a scratch directory")
		}
		c.values[property] = below(f.root, dir) + "/" + pattern
		dir = path.Clean("/" + wildcards.Replace(dir))
		c.dir("root" + dir)
		f.file = cmp.Or(f.file, path.Join(dir, name))
	}
	c.values["positionFile"] = filepath.Join(c.dir("state"), "position.json")
	c.values["copyTruncate"] = "false" // a file with the lines of another would wait as its copy
	c.shortenCSVWait()
	if c.Settings.Bool("skipToEnd") {
		c.changed("skipToEnd", "false, so that the test's first events are read")
	}
	c.restorePath(f.root, "")
	c.feed(f, 0, true, true)
}

// shortenCSVWait is for the lines behind an open quote, and for a first line that may be a header.
// Those wait until their file is idle, which is longer than a test does.
func (c *component) shortenCSVWait() {
	for _, name := range c.Settings.List("interceptors") {
		if format, _ := c.Settings.Value("interceptors." + name + ".format"); strings.EqualFold(format.Text, "csv") {
			c.values["idleTimeout"] = "1000"
		}
	}
}

// restorePath takes the scratch directory out of the header that names an event's file.
func (c *component) restorePath(root, production string) {
	if c.Settings.Bool("fileHeader") {
		header := c.Settings.String("fileHeaderKey")
		c.restoreHeader(header, fmt.Sprintf("%q + trimPrefix(headers[%q], %q)", production, header, root))
	}
}

// swapForTaildir stands in for a source that stores its position with its events.
func swapForTaildir(c *component) {
	f := &tailProducer{root: c.dir("root"), file: "events", encode: c.encoder("inputCharset")}
	c.values["type"], c.values["batchSize"] = "taildir", c.swappedBatchSize()
	c.values["filegroups"], c.values["filegroups.all"] = "all", f.root+"/.*"
	c.values["positionFile"] = filepath.Join(c.dir("state"), "position.json")
	c.shortenCSVWait()
	c.changed("type", "a taildir source")
	c.feed(f, 0, true, true)
}

func (f *tailProducer) check(e Event) error { return onlyHeaders(e, "a file", fileHeader) }

func (f *tailProducer) send(_ context.Context, events []Event, outcomes []Outcome) error {
	fileOf := func(e Event) string { return cmp.Or(e.Headers[fileHeader], f.file) }
	return eachRun(events, outcomes, fileOf, func(file string, events []Event, outcomes []Outcome) error {
		if !strings.Contains(file, "/") {
			file = path.Join(path.Dir(f.file), file)
		}
		file = below(f.root, file)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			return err
		}
		out, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
		if err != nil {
			return err
		}
		fill(outcomes, Unknown)
		_, err = out.Write(f.encode(lines(events)))
		if err = errors.Join(err, out.Close()); err == nil {
			fill(outcomes, Acknowledged)
		}
		return err
	})
}

func (*tailProducer) close() error { return nil }

func lines(events []Event) string {
	var text strings.Builder
	for _, e := range events {
		text.WriteString(e.Body + "\n")
	}
	return text.String()
}

// spoolProducer moves a finished file into a spool directory for each batch.
type spoolProducer struct {
	dir, staging string
	pattern      string // of the files' names
	count        int
	content      func([]Event) []byte
}

func spooldirSource(c *component) {
	encode := c.encoder("inputCharset")
	f := &spoolProducer{dir: c.dir("spool"), staging: c.dir("staging"), pattern: c.Settings.String("includePattern"),
		content: func(events []Event) []byte { return encode(lines(events)) }}
	c.values["spoolDir"], c.values["trackerDir"], c.values["quietPeriod"] = f.dir, c.dir("tracker"), "0"
	store, dir := splitStore(c.Settings.String("spoolDir"))
	c.note(c.pos("spoolDir"), c.shown("spoolDir"), "a scratch directory", store != "" && store != "file://")
	c.restorePath(f.dir, store+path.Clean(dir))

	first, second := f.name(1), f.name(2)
	if first == second || matches(c.Settings.String("ignorePattern"), first) || strings.HasPrefix(first, ".") || strings.Contains(first, "/") {
		f.pattern = ".*"
		c.remove("includePattern", "ignorePattern")
		c.changed("includePattern", "all files")
	}
	batch := 0
	switch c.part(kinds.Deserializer, "deserializer") {
	case "blob":
		batch, f.content = 1, func(events []Event) []byte { return []byte(events[0].Body) }
	case "line":
	default:
		c.changed("deserializer", "one event for each line")
	}
	c.feed(f, batch, true, true)
}

// name sorts by n, which decides between files of the same age.
func (f *spoolProducer) name(n int) string {
	name, _ := Sample(f.pattern, fmt.Sprintf("%08d", n))
	return name
}

func (f *spoolProducer) check(e Event) error { return onlyHeaders(e, "a file", fileHeader) }

func (f *spoolProducer) send(_ context.Context, events []Event, outcomes []Outcome) error {
	fileOf := func(e Event) string { return e.Headers[fileHeader] }
	return eachRun(events, outcomes, fileOf, func(name string, events []Event, outcomes []Outcome) error {
		f.count++
		staged := filepath.Join(f.staging, "next")
		if err := os.WriteFile(staged, f.content(events), 0o600); err != nil {
			return err
		}
		if err := os.Rename(staged, below(f.dir, path.Base(cmp.Or(name, f.name(f.count))))); err != nil {
			return err
		}
		fill(outcomes, Acknowledged)
		return nil
	})
}

func (*spoolProducer) close() error { return nil }
