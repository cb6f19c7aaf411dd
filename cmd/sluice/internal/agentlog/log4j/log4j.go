// Package log4j finds the log files that a Flume installation names, in system properties and in
// log4j.properties, log4j2.properties or log4j2.xml. Nothing in them is an error: what cannot be
// applied becomes a note.
package log4j

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// File is a log file to write.
type File struct {
	Path string // absolute
	// Level is the lowest of the agent's lines that it gets, and EventLevel that of a logger sink's.
	Level, EventLevel slog.Level
	Rotation
}

// HasAgentLines is false for a file that is only for the events of logger sinks.
func (f File) HasAgentLines() bool { return f.Level != off }

// Rotation says when a file is rotated, and which rotated files stay. A zero field sets no limit.
type Rotation struct {
	MaxBytes          int64
	Period            Period
	MaxFiles, MaxDays int
	Compress          bool
}

// Period is a time layout. A file is rotated when the time in that layout changes.
type Period string

// The periods.
const (
	EveryMinute Period = "2006-01-02 15:04"
	Hourly      Period = "2006-01-02 15"
	Daily       Period = "2006-01-02"
	Monthly     Period = "2006-01"
)

// The system properties of Flume's own log4j.properties.
const (
	rootLogger = "flume.root.logger"
	logDir     = "flume.log.dir"
	logFile    = "flume.log.file"
)

// fileNames are in log4j's order, but with the formats that are not read last.
var fileNames = []string{"log4j2.properties", "log4j2.xml", "log4j.properties", "log4j2.yaml", "log4j2.yml", "log4j2.json", "log4j.xml"}

// Read returns the files, each path once, and the lines to show. classpath begins with the directory of -c.
func Read(classpath []string, properties map[string]string) (files []File, notes []string) {
	var d *document
	for _, path := range candidates(classpath, properties) {
		if d != nil {
			notes = append(notes, fmt.Sprintf("note: %s is not read, since another log4j file comes first", path))
			continue
		}
		candidate := newDocument(properties)
		if err := candidate.read(path); err != nil {
			notes = append(notes, fmt.Sprintf("warning: %s is ignored: %v; correct it, or name a log with -Dflume.log.dir", path, err))
			continue
		}
		d = candidate
		files = d.files()
		if len(d.skipped) > 0 {
			notes = append(notes, fmt.Sprintf("note: not applied from %s: %s", path, strings.Join(d.skipped, "; ")))
		}
	}
	files, more := cmp.Or(d, newDocument(properties)).applyUnused(files)
	return merged(files), append(notes, more...)
}

func candidates(classpath []string, properties map[string]string) (paths []string) {
	named := cmp.Or(properties["log4j2.configurationFile"], properties["log4j.configurationFile"],
		os.Getenv("LOG4J_CONFIGURATION_FILE"), properties["log4j.configuration"])
	for _, name := range strings.FieldsFunc(named, func(r rune) bool { return r == ',' }) {
		paths = append(paths, locate(classpath, name))
	}
	if slices.ContainsFunc(paths, exists) {
		return paths
	}
	for _, name := range fileNames {
		if path := resource(classpath, name); path != "" {
			paths = append(paths, path)
		}
	}
	return paths
}

// locate takes a path, a file: URL, or a name on the class path.
func locate(classpath []string, name string) string {
	if u, err := url.Parse(name); err == nil && u.Scheme == "file" {
		return cmp.Or(u.Opaque, u.Path)
	}
	name = strings.TrimPrefix(name, "classpath:")
	return cmp.Or(resource(classpath, name), name)
}

// resource returns the first file of that name in the directories of classpath, or "". It opens no jar.
func resource(classpath []string, name string) string {
	for _, dir := range classpath {
		if path := filepath.Join(dir, name); dir != "" && exists(path) {
			return path
		}
	}
	return ""
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// applyUnused gives the flume.* properties that d does not refer to the effect that they have
// with the log4j.properties of Flume 1.9. Scripts still pass them to later versions.
func (d *document) applyUnused(files []File) (_ []File, notes []string) {
	unused := func(name string) bool { return d.system[name] != "" && !d.used[name] }
	root := parseLogger(d.system[rootLogger])
	level := d.level(root.level, slog.LevelInfo)
	rotation := Rotation{MaxBytes: 100 << 20, MaxFiles: 10}
	wantsFile := false
	for _, ref := range root.refs {
		switch name := strings.ToLower(ref.name); {
		case name == "logfile":
			wantsFile = true
		case name == "daily":
			wantsFile = true
			rotation = Rotation{Period: Daily}
		case name != "console" && unused(rootLogger):
			notes = append(notes, fmt.Sprintf("note: %s in -D%s has no effect, as no log4j file uses that property; write LOGFILE, DAILY or console", ref.name, rootLogger))
		}
	}
	for i, f := range files {
		if wantsFile && unused(rootLogger) && f.Level == f.EventLevel {
			files[i].Level = level
			files[i].EventLevel = level
		}
	}
	namesPlace := (unused(logDir) || unused(logFile)) && !d.used[logDir] && !d.used[logFile]
	consoleOnly := len(root.refs) == 1 && strings.EqualFold(root.refs[0].name, "console")
	switch {
	case level == off:
	case namesPlace && consoleOnly:
		notes = append(notes, fmt.Sprintf("note: -Dflume.log.* has no effect, as -D%s names only the console; add LOGFILE to it", rootLogger))
	case namesPlace, wantsFile && len(files) == 0:
		path, _ := filepath.Abs(filepath.Join(cmp.Or(d.system[logDir], "logs"), cmp.Or(d.system[logFile], "flume.log"))) // opening it reports a failure
		files = append(files, File{path, level, level, rotation})
	}
	return files, notes
}

// merged joins appenders that share a file. The first one's rotation applies.
func merged(files []File) (distinct []File) {
	for _, f := range files {
		i := slices.IndexFunc(distinct, func(other File) bool { return other.Path == f.Path })
		if i < 0 {
			distinct = append(distinct, f)
			continue
		}
		distinct[i].Level = min(distinct[i].Level, f.Level)
		distinct[i].EventLevel = min(distinct[i].EventLevel, f.EventLevel)
	}
	return distinct
}
