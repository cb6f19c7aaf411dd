package taildir

import (
	"slices"
	"strings"
)

// isEarlierLog reports whether old is a rotated log of the same container as f, and precedes it.
// The names tell that even if the source has never seen them renamed.
func isEarlierLog(old, f *tailFile) bool {
	i := strings.LastIndex(old.path, ".log.")
	if i < 0 || old.rank >= f.rank {
		return false
	}
	live := old.path[:i+len(".log")]
	return f.path == live || strings.HasPrefix(f.path, live+".")
}

// parseContainerEvents is parseEvents with format = container. What waits at the end of a file
// are entries as the runtime wrote them.
func (b *textBlock) parseContainerEvents(batchSize int, endsLine, endsEvent bool) {
	j := b.container
	defer j.Reset()
	var carried []byte
	for from := b.at; b.at < len(b.raw); {
		line, next, tooLong := b.line(endsLine)
		if next == b.at {
			break
		}
		if tooLong {
			j.End()
			if b.takeGroups(batchSize) {
				b.at, b.tooLong = next, true
				b.emit(line)
			}
			return
		}
		if b.predecessor != nil && b.at == from {
			// Either stream may continue, so all that waits there goes with this file.
			body := b.waiting.events[b.predecessor].body
			b.continued = j.Resume(body)
			if b.continued {
				carried = body
			}
		}
		b.at = next
		j.Add(line, next)
		if !b.takeGroups(batchSize) {
			return
		}
	}
	if endsEvent {
		j.End()
		b.takeGroups(batchSize)
	} else if b.used == 0 && j.Pending() {
		b.rest = slices.Concat(carried, b.raw[:b.at])
	}
}

// takeGroups moves the complete events to the batch, and reports whether that has room for
// more. Only a group that is alone exceeds batchSize.
func (b *textBlock) takeGroups(batchSize int) (room bool) {
	for b.batch.Len() < batchSize {
		g, complete := b.container.Next()
		if !complete {
			return true
		}
		if b.used > 0 && b.batch.Len()+g.Events > batchSize {
			return false
		}
		var malformed int64
		b.file.starts, malformed = b.container.Take(b.batch, g, b.file.starts)
		b.flawed += malformed
		b.used, b.malformed = g.End, b.flawed
	}
	return false
}
