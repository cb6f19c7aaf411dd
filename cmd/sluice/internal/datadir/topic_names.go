package datadir

import (
	"encoding/hex"
	"regexp"
	"strconv"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/metacopy"
	"github.com/sluicehq/sluice/persistence"
)

// topicNames are those that a damaged store still tells. The store itself knows only the ids.
type topicNames map[controller.TopicID]string

// partitionLog matches the store's name for the log of a partition.
var partitionLog = regexp.MustCompile(`topic/([0-9a-f]{32})/(\d+)`)

// collectTopicNames reads the second copy of the metadata in dir, and has a check with o add the names in the metadata log.
func collectTopicNames(dir string, o *persistence.Options) topicNames {
	names := topicNames{{15: 1}: "__cluster_metadata"}
	o.Verified = func(log string, batch []byte) {
		if log == metadataLog {
			_ = controller.NoteTopicNames(names, batch) // its topics keep their ids
		}
	}
	saved, err := readMetadataCopy(dir, *o)
	if err != nil {
		o.Log.Warn("cannot read the second copy of the metadata; the next start writes it again", "err", err)
	}
	for _, batch := range saved.Batches {
		o.Verified(metadataLog, batch)
	}
	return names
}

func readMetadataCopy(dir string, o persistence.Options) (metacopy.Copy, error) {
	wrapped, _ := persistence.WrappedKeys(dir) // storeOptions has reported the error
	if len(wrapped) == 0 {
		return metacopy.Read(dir, nil)
	}
	if o.Keys == nil {
		wrapped = nil
	}
	for _, w := range wrapped {
		if cipher, err := w.Unwrap(o.Keys); err == nil {
			return metacopy.Read(dir, cipher)
		}
	}
	return metacopy.Copy{}, nil // the check says which key is missing
}

// partitionJSON is empty for a log that is no partition's, or whose topic is unknown.
type partitionJSON struct {
	Topic     string `json:"topic,omitempty"`
	Partition *int   `json:"partition,omitempty"`
}

func (n topicNames) partitionOf(log string) partitionJSON {
	parts := partitionLog.FindStringSubmatch(log)
	if parts == nil || parts[0] != log {
		return partitionJSON{}
	}
	id, _ := hex.DecodeString(parts[1]) // it has matched
	name, known := n[controller.TopicID(id)]
	index, err := strconv.Atoi(parts[2])
	if !known || err != nil {
		return partitionJSON{}
	}
	return partitionJSON{name, &index}
}

// in replaces the ids in the names of logs within text, where it can.
func (n topicNames) in(text string) string {
	return partitionLog.ReplaceAllStringFunc(text, func(log string) string {
		if p := n.partitionOf(log); p.Topic != "" {
			return "topic/" + p.Topic + "/" + strconv.Itoa(*p.Partition)
		}
		return log
	})
}

// namedError is an error whose text has the names of topics.
type namedError struct {
	error
	names topicNames
}

func (e namedError) Error() string { return e.names.in(e.error.Error()) }
func (e namedError) Unwrap() error { return e.error }
