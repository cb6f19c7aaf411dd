package deserializer

import (
	"github.com/sluicehq/sluice/persistence/record"
)

// cutJoined is lines.cut for events of several lines. It uses whole events only, so that a
// position is always the start of one.
func (l *lines) cutJoined(batch *record.Slab, n, batchSize int, last bool) (used int, err error) {
	j := l.joiner
	defer j.Take() // an incomplete event is read again
	at := 0
	emit := func() {
		batch.Append(l.encode(j.Take()))
		used = at
	}
	for batch.Len() < batchSize && at < n {
		raw := batch.Buffer()[at:n]
		length, next, ok := l.line(raw, l.pos+int64(at), last)
		if !ok {
			return used, nil
		}
		text, err := l.decode(raw[:length], l.pos+int64(at))
		if err != nil {
			if j.Pending() {
				emit() // everything before an error is delivered
			}
			return used, err
		}
		if j.EndsBefore(text) {
			if emit(); batch.Len() == batchSize {
				break
			}
		}
		if at += next; j.Add(text) || last && at == n {
			emit()
		}
	}
	return used, nil
}
