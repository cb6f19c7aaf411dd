package link

import (
	"errors"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/internal/link/copyback"
)

// The notes and problems of a copy back.

// trimsItself reports whether Kafka Streams deletes a topic's records once it has processed them.
func trimsItself(topic string) bool { return strings.HasSuffix(topic, "-repartition") }

// isChangelog reports whether Kafka Streams keeps offsets of a topic in its local state.
func isChangelog(topic string) bool { return strings.HasSuffix(topic, "-changelog") }

const streamsStateNote = "%s: after a rollback, delete the local state of Kafka Streams, which holds offsets of this cluster"

// noteStreamsState is for a topic whose offsets differ at the source.
func (f *findings) noteStreamsState(topic string) {
	if isChangelog(topic) {
		f.note(streamsStateNote, topic)
	}
}

// noteScaling names what the source cannot repeat of ordered scaling.
func (f *findings) noteScaling(v *view, m mirror) {
	if m.ShrunkTo > 0 {
		f.note("%s: partitions from %d on were removed here; the source keeps their earlier records, which groups may read again", m.Topic, m.ShrunkTo)
	}
	if t, ok := v.Topic(m.Topic); ok && len(t.Before()) > 0 {
		f.note("%s: scale=ordered does not go back; a group that has yet to read past a change of the partition count may get keys out of order at the source", m.Topic)
	}
}

// noteDifferences names what is not the same at the source.
func (f *findings) noteDifferences(s *Service, m mirror, progress func(partition.ID) copyback.Progress) {
	f.noteScaling(s.view(), m)
	var shifted []string
	var records int64
	for _, id := range partitionsOf(m) {
		p := progress(id)
		records += p.Records + p.End - p.Local
		if p.Shifted {
			cut, _ := m.promotedAt(id.Index)
			shifted = append(shifted, fmt.Sprintf("partition %d from %d on", id.Index, cut))
		}
		if p.Lost.Count > 0 && !trimsItself(m.Topic) {
			f.note("%s: %d of the offsets %d to %d were deleted here before they were copied back, so the source lacks their records", id, p.Lost.Count, p.Lost.From, p.Lost.To-1)
		}
		if p.Expired {
			f.note("%s: keys that retention or a trim has removed here stay at the source until they expire there, even if they were deleted later", m.Topic)
		}
		if p.Late.Count > 0 {
			f.note("%s: %d of the offsets %d to %d at the source have late writes that are not here; this cluster's records follow them", id, p.Late.Count, p.Late.From, p.Late.To-1)
		}
	}
	if len(shifted) > 0 {
		f.note("%s: offsets differ at the source (%s), which gets no markers and no aborted or deleted records; only those of groups are translated", m.Topic, some(shifted))
		f.noteStreamsState(m.Topic)
	}
	if records > 0 && m.config(s, "message.timestamp.type") == "LogAppendTime" {
		f.note("%s: append times differ at the source, which stamps each record when it is copied back", m.Topic)
	}
}

func isDiverged(err error) bool { return errors.As(err, new(*copyback.DivergedError)) }

func (m mirror) copyError(index int32, err error) error {
	if m.recreated(index) && isDiverged(err) {
		return fmt.Errorf("partition %d was removed here and added again, so its earlier records count as late writes: %w", index, err)
	}
	return fmt.Errorf("partition %d: %w", index, err)
}

// addFailures adds a problem for each different error among the partitions of m.
func (c *copyBack) addFailures(f *findings, m mirror, wanted func(error) bool) {
	told := map[string]bool{}
	for _, id := range partitionsOf(m) {
		if err := c.Progress(id).Err; err != nil && wanted(err) && (isDiverged(err) || !told[err.Error()]) {
			told[err.Error()] = true
			f.fail(m.Topic, m.copyError(id.Index, err))
		}
	}
}
