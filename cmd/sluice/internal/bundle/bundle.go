// Package bundle collects a node's state for a bug report into one zip file.
package bundle

import (
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"strings"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

// Options say what goes into a bundle.
type Options struct {
	// CPUProfile is the length of the CPU profile, in whole seconds. Zero leaves it out.
	CPUProfile time.Duration
	// Timeout bounds each request, besides the time of the CPU profile.
	Timeout time.Duration
	// Client is the version of the collecting command.
	Client string
	// Progress is called before each part.
	Progress func(done, total int, part string)
}

// Manifest lists what a bundle has and lacks. It is the bundle's manifest.json.
type Manifest struct {
	Created time.Time `json:"created"`
	Client  string    `json:"client"`
	Files   []string  `json:"files"`
	Missing []Missing `json:"missing"`
}

// Missing is a part that could not be collected.
type Missing struct {
	Part   string `json:"part"`
	Reason string `json:"reason"`
}

// Write collects what the node gives and writes the zip to w. A part that fails is listed
// in the manifest. Write fails if it cannot write, ctx ends, or no part succeeds.
func Write(ctx context.Context, w io.Writer, node *admin.Client, o Options) (Manifest, error) {
	m := Manifest{Created: time.Now().UTC(), Client: o.Client, Missing: []Missing{}}
	archive := zip.NewWriter(w)
	add := func(f file) error {
		entry := &zip.FileHeader{Name: f.name, Method: zip.Deflate, Modified: m.Created}
		entry.SetMode(0o600)
		to, err := archive.CreateHeader(entry)
		if err == nil {
			_, err = to.Write(f.content)
		}
		return err
	}
	var firstFailure error
	parts := parts(o.CPUProfile)
	for i, p := range parts {
		o.Progress(i, len(parts), p.name)
		files, err := p.collect(ctx, node, o.Timeout)
		switch {
		case ctx.Err() != nil:
			return m, ctx.Err()
		case i == 0 && errors.Is(err, admin.ErrUnreachable):
			return m, err
		case err != nil:
			firstFailure = cmp.Or(firstFailure, err)
			m.Missing = append(m.Missing, Missing{p.name, topologies.Redact(err.Error())})
		}
		for _, f := range files {
			if err := add(f); err != nil {
				return m, err
			}
			m.Files = append(m.Files, f.name)
		}
	}
	if len(m.Files) == 0 {
		return m, firstFailure
	}
	manifest, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return m, err
	}
	return m, errors.Join(add(file{"manifest.json", append(manifest, '\n')}), archive.Close())
}

type file struct {
	name    string
	content []byte
}

// part is one request.
type part struct {
	name, path string
	takes      time.Duration
	// unpack makes files of the answer. Without it the answer is the file called name.
	unpack func(answer []byte) ([]file, error)
}

// parts begin with what a node answers even if its actors are stuck.
func parts(cpuProfile time.Duration) []part {
	list := []part{
		{name: "settings.json", path: "/api/v1/debug/settings"},
		{name: "sluice.log", path: "/api/v1/debug/log", unpack: unpackLog},
		{name: "goroutines.txt", path: "/debug/pprof/goroutine?debug=2"},
		{name: "status.json", path: "/api/v1/status"},
		{name: "cluster.json", path: "/api/v1/cluster"},
		{name: "disks.json", path: "/api/v1/disks"},
		{name: "overview.json", path: "/api/v1/overview?limit=10000"},
		{name: "actors.json", path: "/api/v1/actors"},
		{name: "metrics.txt", path: "/metrics"},
		{name: "topologies/", path: "/api/v1/debug/definitions", unpack: unpackDefinitions},
		{name: "profiles/heap.pprof", path: "/debug/pprof/heap"},
		{name: "profiles/goroutine.pprof", path: "/debug/pprof/goroutine"},
	}
	if cpuProfile > 0 {
		list = append(list, part{name: "profiles/cpu.pprof", path: fmt.Sprintf("/debug/pprof/profile?seconds=%.0f", cpuProfile.Seconds()), takes: cpuProfile})
	}
	return list
}

func (p part) collect(ctx context.Context, node *admin.Client, timeout time.Duration) ([]file, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout+p.takes)
	defer cancel()
	answer, err := node.Raw(ctx, p.path)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, fmt.Errorf("no answer within %v; raise --timeout", timeout)
	case err != nil:
		return nil, err
	case p.unpack != nil:
		return p.unpack(answer)
	case strings.HasSuffix(p.name, ".json"):
		var indented bytes.Buffer
		if err := json.Indent(&indented, answer, "", "  "); err != nil {
			return nil, fmt.Errorf("the answer is not JSON: %w", err)
		}
		answer = indented.Bytes()
	}
	return []file{{p.name, answer}}, nil
}

func unpackLog(answer []byte) ([]file, error) {
	var log struct {
		Lines   []string
		Dropped int64
	}
	if err := json.Unmarshal(answer, &log); err != nil {
		return nil, err
	}
	var text bytes.Buffer
	if log.Dropped > 0 {
		fmt.Fprintf(&text, "(%d older lines are not kept)\n", log.Dropped)
	}
	for _, line := range log.Lines {
		text.WriteString(line + "\n")
	}
	return []file{{"sluice.log", text.Bytes()}}, nil
}

// unpackDefinitions gives each topology a directory, with its files and a definition.json for the rest.
func unpackDefinitions(answer []byte) ([]file, error) {
	var defs []deploy.Definition
	if err := json.Unmarshal(answer, &defs); err != nil {
		return nil, err
	}
	var files []file
	for i, d := range defs {
		dir := "topologies/" + entryName(i, d.Name) + "/"
		for j, f := range d.Files {
			files = append(files, file{dir + entryName(j, path.Base(f.Name)), []byte(f.Text)})
			d.Files[j].Text = ""
		}
		rest, err := json.MarshalIndent(d, "", "  ")
		if err != nil {
			return nil, err
		}
		files = append(files, file{dir + "definition.json", append(rest, '\n')})
	}
	return files, nil
}

var unsafeInName = regexp.MustCompile(`[^\w.-]`)

// entryName is unique by its number, and cannot leave its directory when the zip is unpacked.
func entryName(i int, name string) string {
	return fmt.Sprintf("%d-%.100s", i+1, unsafeInName.ReplaceAllString(name, "_"))
}
