package registry

import (
	"bytes"
	"crypto/md5"
	"encoding/binary"
	"encoding/json"
	"maps"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/internal/schema"
)

// Topic holds the registry's state, in Confluent's format: see persistence/FORMAT.md.
const Topic = "_schemas"

// Record is a record of Topic. One without a value is a tombstone.
type Record struct {
	Key, Value []byte
	Timestamp  int64
}

const (
	schemaKey        = "SCHEMA"
	configKey        = "CONFIG"
	modeKey          = "MODE"
	contextKey       = "CONTEXT"
	deleteSubjectKey = "DELETE_SUBJECT"
	clearSubjectKey  = "CLEAR_SUBJECT"
	noopKey          = "NOOP"
)

// key has Confluent's order of fields, since compaction compares the bytes.
type key struct {
	Type    string `json:"keytype"`
	Subject string `json:"subject,omitempty"`
	Version int    `json:"version,omitempty"`
	Tenant  string `json:"tenant,omitempty"`
	Context string `json:"context,omitempty"`
	Magic   int    `json:"magic"`
}

// with returns the record of k with a value, or for nil its tombstone.
func (k key) with(value any) Record {
	if value == nil {
		return Record{Key: encode(k)}
	}
	return Record{Key: encode(k), Value: encode(value)}
}

// Barrier is a record without effect. Once it is committed, so is all that was appended before it.
func Barrier() Record { return key{Type: noopKey, Subject: "sluice"}.with(nil) }

func encode(v any) []byte {
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		panic(err) // plain data, or decoded JSON
	}
	return bytes.TrimSuffix(out.Bytes(), []byte("\n"))
}

// entry is a version of a subject: in a request, in a record and in an answer.
type entry struct {
	Subject string `json:"subject,omitempty"`
	Version int    `json:"version,omitempty"`
	ID      int    `json:"id,omitempty"`
	GUID    string `json:"guid,omitempty"`
	content
	Timestamp int64 `json:"ts,omitempty"`
	Deleted   bool  `json:"deleted"`

	hash   string // the GUID by our rule
	bytes  int
	prints *sync.Map // a reprint, by whether it is normalized
}

// content is what an id names.
type content struct {
	schema.Definition
	Metadata *metadata      `json:"metadata,omitempty"`
	RuleSet  map[string]any `json:"ruleSet,omitempty"` // for the clients to run
}

type metadata struct {
	Tags       map[string][]string `json:"tags,omitempty"`
	Properties map[string]string   `json:"properties,omitempty"`
	Sensitive  []string            `json:"sensitive,omitempty"`
}

func (m *metadata) property(name string) string {
	if m == nil {
		return ""
	}
	return m.Properties[name]
}

func sameJSON(a, b any) bool { return bytes.Equal(encode(a), encode(b)) }

// guid is Confluent's for a text, references and properties. The rest is hashed our own way.
func (c content) guid() string {
	data := []byte(c.Text)
	for _, r := range c.References {
		data = binary.BigEndian.AppendUint32(append(data, r.Name+r.Subject...), uint32(r.Version))
	}
	if m := c.Metadata; m != nil {
		data = append(data, 1)
		for _, name := range slices.Sorted(maps.Keys(m.Properties)) {
			data = append(data, name+m.Properties[name]...)
		}
		if len(m.Tags)+len(m.Sensitive) > 0 {
			data = append(data, encode(m)...)
		}
	}
	if len(c.RuleSet) > 0 {
		data = append(data, encode(c.RuleSet)...)
	}
	return schema.ID{GUID: md5.Sum(data)}.String()
}

func (e *entry) key() key {
	return key{Type: schemaKey, Subject: e.Subject, Version: e.Version, Magic: 1}
}

func (e *entry) record() Record {
	stored := *e
	if stored.Timestamp = 0; e.GUID == e.hash {
		stored.GUID = ""
	}
	return e.key().with(stored)
}

func (e *entry) contextID() schema.ContextID {
	return schema.ContextID{Context: schema.ContextOf(e.Subject), ID: e.ID}
}

func (e *entry) plain() schema.Version {
	return schema.Version{Subject: e.Subject, Version: e.Version, ID: e.ID, Definition: e.Definition}
}
