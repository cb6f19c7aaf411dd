package rename

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/internal/durable"
)

const fileVersion = 1

var errNewer = errors.New("it is from a newer sluice")

// File keeps a Table twice, since no state of a renamed agent can be found without it.
// It is for one goroutine at a time.
type File struct {
	// Partial says that the store is older than its table, so agents may have run that it does not list.
	// Read sets it, and Write keeps it.
	Partial bool

	paths [2]string
	texts [2][]byte // as last read or written
}

type storedTable struct {
	Version int             `json:"v"`
	Sum     string          `json:"sum"` // of Agents
	Agents  json.RawMessage `json:"agents"`
	Partial bool            `json:"partial,omitempty"`
}

// FileIn returns the File of a data directory.
func FileIn(dir string) *File {
	base := filepath.Join(dir, "agents", "identities")
	return &File{paths: [2]string{base + ".json", base + ".copy"}}
}

// Read returns the first intact copy, or an empty table if there is no file.
func (f *File) Read() (Table, error) {
	var errs [2]error
	for i, path := range f.paths {
		f.texts[i], errs[i] = os.ReadFile(path)
	}
	if errors.Is(errs[0], fs.ErrNotExist) && errors.Is(errs[1], fs.ErrNotExist) {
		f.Partial = true
		return nil, nil
	}
	for i, text := range f.texts {
		table, err := f.decode(text)
		if errs[i] = cmp.Or(errs[i], err); errs[i] == nil {
			return table, nil
		}
	}
	if errors.Is(errs[0], errNewer) {
		return nil, fmt.Errorf("read %s: %w; upgrade this one", f.paths[0], errs[0])
	}
	return nil, fmt.Errorf("read %s: %w; restore it, or delete it and %s to start renamed components without their positions and events",
		f.paths[0], errs[0], filepath.Base(f.paths[1]))
}

func (f *File) decode(text []byte) (table Table, err error) {
	var stored storedTable
	err = json.Unmarshal(text, &stored)
	if err == nil && stored.Version > fileVersion {
		return nil, errNewer
	}
	if err != nil || stored.Sum != hash(string(stored.Agents)) || json.Unmarshal(stored.Agents, &table) != nil || !table.Valid() {
		return nil, errors.New("it is damaged")
	}
	f.Partial = stored.Partial
	return table, nil
}

// Write replaces each copy that has another text. An empty table needs no file.
func (f *File) Write(table Table) error {
	if len(table) == 0 {
		return nil
	}
	return f.write(table)
}

func (f *File) write(table Table) error {
	agents, err := json.Marshal(table)
	if err != nil {
		return err
	}
	text, err := json.Marshal(storedTable{fileVersion, hash(string(agents)), agents, f.Partial})
	if err != nil {
		return err
	}
	for i, path := range f.paths {
		if bytes.Equal(text, f.texts[i]) {
			continue
		}
		f.texts[i] = nil // unknown after an error
		if err := replace(path, text); err != nil {
			return err
		}
		f.texts[i] = text
	}
	return nil
}

func replace(path string, text []byte) error {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := (durable.File{Path: path, Temp: path + ".tmp"}).Replace(text); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(dir))
}
