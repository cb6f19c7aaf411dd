package file

import (
	"context"
	"fmt"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/format"
)

// lineSink is the smallest sink that writes files: a line for each record, and
// a new file after every most of them.
type lineSink struct {
	files  *files
	suffix string
	most   int
	next   int
	file   *file
	lines  int

	trailer format.Serializer
}

// fixedEnd is a serializer that has only a trailer.
type fixedEnd struct {
	format.Serializer
	text string
}

func (f fixedEnd) End(dst []byte) []byte { return append(dst, f.text...) }

// EndFilesWith gives the files of a lineSink a trailer.
func EndFilesWith(s api.Sink, trailer string) { s.(*lineSink).trailer = fixedEnd{text: trailer} }

// NewLines makes a lineSink for tests from outside.
func NewLines(open Open, env api.Env, dir, suffix string, most int) (api.Sink, error) {
	fs, err := openFiles(open, env, Location{Dir: dir, MakeDir: true}, filesOptions{})
	if err != nil {
		return nil, err
	}
	return &lineSink{files: fs, suffix: suffix, most: most}, nil
}

func (l *lineSink) name() (path, final string) {
	final = fmt.Sprintf("lines-%04d", l.next)
	l.next++
	return final + l.suffix, final
}

func (l *lineSink) Deliver(ctx context.Context, batch *api.Batch) error {
	for _, v := range batch.Views {
		for i := v.First; i < v.First+v.Count; i++ {
			if l.file == nil || l.lines == l.most {
				if l.file != nil {
					l.file.finish()
				}
				l.file, l.lines = l.files.begin(l.name), 0
				if l.trailer != nil {
					l.file.endWith(l.trailer)
				}
			}
			out := l.file.tail()
			*out = append(append(*out, v.Slab.Body(i)...), '\n')
			l.lines++
		}
	}
	err := l.files.write(ctx)
	if err != nil {
		l.file = nil
	}
	return err
}

func (l *lineSink) Pending() api.Pending { return l.files.Pending() }
func (l *lineSink) Close() error         { return l.files.Close() }
func (l *lineSink) Abandon()             { l.files.abandon() }

// WaitForOrphans returns when an hdfs sink has looked for files left in use.
func WaitForOrphans(s api.Sink) { s.(*hdfs).orphans.Wait() }
