package bundle

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path"
	"regexp"

	"github.com/sluicehq/sluice/runtime/admin"
)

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
	var defs []admin.Definition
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
