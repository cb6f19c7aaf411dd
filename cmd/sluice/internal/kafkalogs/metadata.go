package kafkalogs

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/security/scram"
)

// The types of KRaft's records that are read.
const (
	topicRecord           = 2
	partitionRecord       = 3
	configRecord          = 4
	partitionChangeRecord = 5
	removeTopicRecord     = 9
	userRecord            = 11
	quotaRecord           = 14
	aclRecord             = 18
	removeACLRecord       = 19
	removeUserRecord      = 22
)

// Metadata is what KRaft's metadata log amounts to.
type Metadata struct {
	next    int64                      // offset
	topics  map[string]string          // names by id
	leaders map[string]map[int32]int32 // the last broker that led, or -1, by topic id and partition
	configs map[string]map[string]string
	users   map[string]map[string]scram.Credential
	quotas  map[string]map[string]float64 // by the entity as JSON
	acls    map[string]controller.ACL     // by id
}

func newMetadata() *Metadata {
	return &Metadata{
		topics: map[string]string{}, leaders: map[string]map[int32]int32{}, configs: map[string]map[string]string{},
		users: map[string]map[string]scram.Credential{}, quotas: map[string]map[string]float64{}, acls: map[string]controller.ACL{},
	}
}

// ReadMetadata reads the longest metadata log in dirs. It returns nil if there is none.
func ReadMetadata(dirs []string) (newest *Metadata, err error) {
	const name = "__cluster_metadata-0"
	for _, dir := range dirs {
		if filepath.Base(dir) != name {
			dir = filepath.Join(dir, name)
		}
		snapshots, err := listSegments(dir, ".checkpoint")
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		m := newMetadata()
		if err == nil {
			err = m.replay(dir, snapshots)
		}
		if err != nil {
			return nil, err
		}
		if newest == nil || m.next > newest.next {
			newest = m
		}
	}
	return newest, nil
}

func (m *Metadata) replay(dir string, snapshots []segment) error {
	apply := func(r *kgo.Record) error {
		if r.Attrs.IsControl() || m.apply(r.Value) {
			return nil
		}
		return fmt.Errorf("%s: cannot read the record at offset %d; it may be of a Kafka after 4.4", dir, r.Offset)
	}
	if n := len(snapshots); n > 0 {
		if err := snapshots[n-1].each(eachRecord(apply)); err != nil {
			return err
		}
		m.next = snapshots[n-1].offset
	}
	segments, err := listSegments(dir, ".log")
	for i, s := range segments {
		err := s.each(eachRecord(func(r *kgo.Record) error {
			if r.Offset > m.next {
				return fmt.Errorf("%s: %w: offsets %d to %d are missing", dir, ErrDamaged, m.next, r.Offset-1)
			} else if r.Offset < m.next {
				return nil
			}
			m.next++
			return apply(r)
		}))
		if err != nil && (i < len(segments)-1 || !errors.Is(err, errTorn)) {
			return err
		}
	}
	return err
}

// fields reads Kafka's flexible encoding.
type fields struct{ binread.Reader }

func (f *fields) bytes() []byte { // nil is null
	if n := f.Uvarint(); n > 0 {
		return append([]byte{}, f.Take(f.Count(n-1, 1))...)
	}
	return nil
}

func (f *fields) text() string { return string(f.bytes()) }
func (f *fields) id() string   { return base64.RawURLEncoding.EncodeToString(f.Take(16)) }
func (f *fields) int32() int32 { return int32(f.Uint32()) }
func (f *fields) length() int  { return f.Count(max(f.Uvarint(), 1)-1, 1) }

func (f *fields) mechanism() string { return fmt.Sprint("SCRAM-SHA-", 256*int(f.Uint8())) }

func (f *fields) tags() map[uint64][]byte {
	tags := map[uint64][]byte{}
	for range f.Count(f.Uvarint(), 2) {
		tag := f.Uvarint()
		tags[tag] = f.VarBytes()
	}
	return tags
}

func set[K comparable, V any](in map[string]map[K]V, outer string, key K, value V) {
	if in[outer] == nil {
		in[outer] = map[K]V{}
	}
	in[outer][key] = value
}

// apply reports whether it could read the record. Later versions of these records only add fields at the end.
func (m *Metadata) apply(value []byte) bool {
	f := &fields{binread.New(value)}
	switch _, kind, _ := f.Uvarint(), f.Uvarint(), f.Uvarint(); kind {
	case topicRecord:
		name := f.text()
		m.topics[f.id()] = name
	case removeTopicRecord:
		id := f.id()
		delete(m.configs, m.topics[id])
		delete(m.topics, id)
		delete(m.leaders, id)
	case partitionRecord:
		index, id := f.int32(), f.id()
		for range 4 { // replicas, ISR, removing, adding
			f.Take(4 * f.length())
		}
		set(m.leaders, id, index, f.int32())
	case partitionChangeRecord:
		const leaderTag = 1
		index, id, tag := f.int32(), f.id(), fields{binread.New(f.tags()[leaderTag])}
		if leader := tag.int32(); leader >= 0 && !tag.Failed() {
			set(m.leaders, id, index, leader)
		}
	case configRecord:
		switch kind, topic, name, value := kmsg.ConfigResourceType(f.Uint8()), f.text(), f.text(), f.bytes(); {
		case kind != kmsg.ConfigResourceTypeTopic:
		case value == nil:
			delete(m.configs[topic], name)
		default:
			set(m.configs, topic, name, string(value))
		}
	default:
		m.applyAccess(kind, f)
	}
	return !f.Failed()
}

func (m *Metadata) applyAccess(kind uint64, f *fields) {
	switch kind {
	case userRecord:
		set(m.users, f.text(), f.mechanism(), scram.Credential{Salt: f.bytes(), StoredKey: f.bytes(), ServerKey: f.bytes(), Iterations: f.int32()})
	case removeUserRecord:
		user := f.text()
		delete(m.users[user], f.mechanism())
	case aclRecord:
		id := f.id()
		m.acls[id] = controller.ACL{
			Type: kmsg.ACLResourceType(f.Uint8()), Name: f.text(), Pattern: kmsg.ACLResourcePatternType(f.Uint8()), Principal: f.text(), Host: f.text(),
			Operation: kmsg.ACLOperation(f.Uint8()), Permission: kmsg.ACLPermissionType(f.Uint8()),
		}
	case removeACLRecord:
		delete(m.acls, f.id())
	case quotaRecord:
		entity := make([]controller.QuotaEntity, f.length())
		for i := range entity {
			kind, name, _ := f.text(), f.bytes(), f.tags()
			entity[i] = controller.QuotaEntity{Type: kind, Name: string(name), Default: name == nil}
		}
		slices.SortFunc(entity, func(a, b controller.QuotaEntity) int { return strings.Compare(a.Type, b.Type) })
		key, _ := json.Marshal(entity) // strings always encode
		if name, value, remove := f.text(), math.Float64frombits(f.Uint64()), f.Uint8() != 0; remove {
			delete(m.quotas[string(key)], name)
		} else {
			set(m.quotas, string(key), name, value)
		}
	}
}

// Items returns the users, quotas and ACLs as a link's items. m may be nil.
func (m *Metadata) Items() map[string]json.RawMessage {
	items := map[string]json.RawMessage{}
	if m == nil {
		return items
	}
	addItems(items, linkapi.User, m.users)
	addItems(items, linkapi.Quota, m.quotas)
	for _, a := range m.acls {
		name, _ := json.Marshal(a) // numbers and strings always encode
		items[linkapi.ACL+" "+string(name)] = json.RawMessage("true")
	}
	return items
}

func addItems[V any](items map[string]json.RawMessage, kind string, from map[string]map[string]V) {
	for name, values := range from {
		if text, err := json.Marshal(values); err == nil && len(values) > 0 { // an infinite quota is none
			items[kind+" "+name] = text
		}
	}
}
