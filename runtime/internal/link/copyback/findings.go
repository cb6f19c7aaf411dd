package copyback

import (
	"errors"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

// The notes and problems of a copy back.

// trimsItself reports whether Kafka Streams deletes a topic's records once it has processed them.
func trimsItself(topic string) bool { return strings.HasSuffix(topic, "-repartition") }

// IsChangelog reports whether Kafka Streams keeps offsets of a topic in its local state.
func IsChangelog(topic string) bool { return strings.HasSuffix(topic, "-changelog") }

// StreamsStateNote is the format of the note about a changelog topic.
const StreamsStateNote = "%s: after a rollback, delete the local state of Kafka Streams, which holds offsets of this cluster"

// noteStreamsState is for a topic whose offsets differ at the source.
func noteStreamsState(f *finding.Findings, topic string) {
	if IsChangelog(topic) {
		f.Note(StreamsStateNote, topic)
	}
}

// noteScaling names what the source cannot repeat of ordered scaling.
func noteScaling(f *finding.Findings, v *mirror.View, m mirror.Topic) {
	if m.ShrunkTo > 0 {
		f.Note("%s: partitions from %d on were removed here; the source keeps their earlier records, which groups may read again", m.Topic, m.ShrunkTo)
	}
	if t, ok := v.Topic(m.Topic); ok && len(t.Before()) > 0 {
		f.Note("%s: scale=ordered does not go back; a group that has yet to read past a change of the partition count may get keys out of order at the source", m.Topic)
	}
}

// noteDifferences names what is not the same at the source.
func noteDifferences(f *finding.Findings, n *session.Node, m mirror.Topic, progress func(partition.ID) Progress) {
	noteScaling(f, n.View(), m)
	var shifted []string
	var records int64
	for _, id := range mirror.PartitionsOf(m) {
		p := progress(id)
		records += p.Records + p.End - p.Local
		if p.Shifted {
			end, _ := m.PromotedAt(id.Index)
			shifted = append(shifted, fmt.Sprintf("partition %d from %d on", id.Index, end))
		}
		if p.Lost.Count > 0 && !trimsItself(m.Topic) {
			f.Note("%s: %d of the offsets %d to %d were deleted here before they were copied back, so the source lacks their records", id, p.Lost.Count, p.Lost.From, p.Lost.To-1)
		}
		if p.Expired {
			f.Note("%s: keys that retention or a trim has removed here stay at the source until they expire there, even if they were deleted later", m.Topic)
		}
		if p.Late.Count > 0 {
			f.Note("%s: %d of the offsets %d to %d at the source have late writes that are not here; this cluster's records follow them", id, p.Late.Count, p.Late.From, p.Late.To-1)
		}
	}
	if len(shifted) > 0 {
		f.Note("%s: offsets differ at the source (%s), which gets no markers and no aborted or deleted records; only those of groups are translated", m.Topic, finding.Some(shifted))
		noteStreamsState(f, m.Topic)
	}
	if records > 0 && n.SourceConfig(m, "message.timestamp.type") == "LogAppendTime" {
		f.Note("%s: append times differ at the source, which stamps each record when it is copied back", m.Topic)
	}
}

// NoteStoredDifferences is noteDifferences for a topic that has gone back.
func NoteStoredDifferences(s *session.Session, m mirror.Topic) {
	noteDifferences(&s.Findings, s.Node, m, func(id partition.ID) Progress { return checkpointStore{node: s.Node}.Load(id).Progress() })
}

func isDiverged(err error) bool { return errors.As(err, new(*DivergedError)) }

func copyError(m mirror.Topic, index int32, err error) error {
	if m.Recreated(index) && isDiverged(err) {
		return fmt.Errorf("partition %d was removed here and added again, so its earlier records count as late writes: %w", index, err)
	}
	return fmt.Errorf("partition %d: %w", index, err)
}

// addFailures adds a problem for each different error among the partitions of m.
func (c *copyBack) addFailures(f *finding.Findings, m mirror.Topic, wanted func(error) bool) {
	told := map[string]bool{}
	for _, id := range mirror.PartitionsOf(m) {
		if err := c.Progress(id).Err; err != nil && wanted(err) && (isDiverged(err) || !told[err.Error()]) {
			told[err.Error()] = true
			f.Fail(m.Topic, copyError(m, id.Index, err))
		}
	}
}
