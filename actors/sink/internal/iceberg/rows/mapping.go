package rows

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/compression"
)

const (
	// plainMappingBytes is the size up to which a mapping stays readable. Every metadata file repeats it.
	plainMappingBytes = 1 << 10
	// maxMappingBytes is above what package table stores.
	maxMappingBytes = 1 << 20
	deflatedPrefix  = "deflate:"
)

// MappingProperty is the table property that has Layout.Mapping.
const MappingProperty = "sluice.columns"

// RecordColumnID returns the field id of the record column that was made for a name, or 0.
func RecordColumnID(properties map[string]string, name string) (int, error) {
	m, err := parseMapping(properties[MappingProperty])
	return m.Columns[name], err
}

// mapping says which field fills which column. Its text is JSON, or deflatedPrefix and that in base64.
type mapping struct {
	// Table is table.Columns.Stored, which has a version.
	Table json.RawMessage `json:"table,omitempty"`
	// Columns has the field ids of the record columns, by the names that they were made for. It
	// keeps those that the settings no longer ask for, lest a field take them.
	Columns map[string]int `json:"columns"`
	// Foreign says that somebody else has made the table.
	Foreign bool `json:"foreign,omitempty"`
	// Unnumbered says that the ids are from before the table's creation, which gives others.
	Unnumbered bool `json:"unnumbered,omitempty"`
}

func (m mapping) String() string {
	text, _ := json.Marshal(m) // it always encodes
	if len(text) <= plainMappingBytes {
		return string(text)
	}
	return deflatedPrefix + base64.StdEncoding.EncodeToString(compression.Deflate.Append(nil, text))
}

func parseMapping(text string) (mapping, error) {
	m := mapping{Columns: map[string]int{}, Foreign: text == ""}
	if text == "" {
		return m, nil
	}
	var from io.Reader = strings.NewReader(text)
	if deflated, ok := strings.CutPrefix(text, deflatedPrefix); ok {
		from = compression.NewStdDeflateReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(deflated)))
	}
	if err := json.NewDecoder(io.LimitReader(from, maxMappingBytes)).Decode(&m); err != nil {
		return m, fmt.Errorf("read the table's mapping: %w; remove that property of the table to match columns by their names", err)
	}
	if m.Columns == nil {
		m.Columns = map[string]int{}
	}
	return m, nil
}
