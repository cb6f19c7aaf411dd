package kafkalogs

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/internal/text/textfile"
)

// logDir is one of a broker's log.dirs.
type logDir struct {
	path, cluster string
	broker        int32
	clean         bool // the broker was stopped in order
	// The checkpoints, by "TOPIC PARTITION". Kafka has fsynced what is below recovered.
	starts, recovered map[string]int64
}

// Replica is a partition's directory.
type Replica struct {
	Topic string
	Index int32
	Start int64 // the log start offset
	Epoch int32 // the last leader epoch that it knows, or -1
	Bytes int64

	dir      *logDir
	topicID  string
	segments []segment
}

func (r *Replica) String() string { return fmt.Sprint(r.Topic, "-", r.Index) }
func (r *Replica) key() string    { return fmt.Sprint(r.Topic, " ", r.Index) }

// MinEnd is an offset that the log has reached even if it is empty.
func (r *Replica) MinEnd() int64 { return max(r.Start, r.segments[len(r.segments)-1].offset) }

// readPairs reads the lines of a small file, each split at its last separator. A missing file has none.
func readPairs(path, separator string) (map[string]string, error) {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	pairs := map[string]string{}
	for line := range strings.Lines(string(textfile.Clean(text))) {
		line = strings.TrimSpace(line)
		if at := strings.LastIndex(line, separator); at > 0 {
			pairs[strings.TrimSpace(line[:at])] = strings.TrimSpace(line[at+1:])
		}
	}
	return pairs, nil
}

func readCheckpoint(path string) (map[string]int64, error) {
	pairs, err := readPairs(path, " ")
	offsets := map[string]int64{}
	for key, text := range pairs {
		if offsets[key], err = strconv.ParseInt(text, 10, 64); err != nil {
			return nil, fmt.Errorf("%s: %w: %.40q is no offset", path, ErrDamaged, text)
		}
	}
	return offsets, err
}

func openLogDir(path string) (*logDir, error) {
	meta, err := readPairs(filepath.Join(path, "meta.properties"), "=")
	broker, noID := strconv.ParseInt(cmp.Or(meta["node.id"], meta["broker.id"]), 10, 32)
	if noID != nil {
		return nil, cmp.Or(err, fmt.Errorf("%s has no meta.properties with a broker id; give the directories of Kafka's log.dirs", path))
	}
	if locked(filepath.Join(path, ".lock")) {
		return nil, fmt.Errorf("%s is in use; stop Kafka, or copy from it while it runs with sluice link create", path)
	}
	_, unclean := os.Stat(filepath.Join(path, ".kafka_cleanshutdown"))
	starts, err1 := readCheckpoint(filepath.Join(path, "log-start-offset-checkpoint"))
	recovered, err2 := readCheckpoint(filepath.Join(path, "recovery-point-offset-checkpoint"))
	return &logDir{path, meta["cluster.id"], int32(broker), unclean == nil, starts, recovered}, cmp.Or(err1, err2)
}

// locked tests Kafka's lock without taking it.
func locked(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	lock := unix.Flock_t{Type: unix.F_RDLCK}
	return unix.FcntlFlock(f.Fd(), unix.F_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK
}

// replicaName does not match the names that end in -delete, -future or -stray.
var replicaName = regexp.MustCompile(`^([\w.-]+)-(\d{1,6})$`)

func (d *logDir) replicas(wanted func(string) bool) (list []*Replica, err error) {
	entries, err := os.ReadDir(d.path)
	for _, e := range entries {
		m := replicaName.FindStringSubmatch(e.Name())
		if m == nil || e.Type().IsRegular() || !wanted(m[1]) {
			continue
		}
		index, _ := strconv.Atoi(m[2]) // it is digits
		r := &Replica{Topic: m[1], Index: int32(index), Epoch: -1, dir: d}
		if err := r.load(filepath.Join(d.path, e.Name())); err != nil {
			return nil, err
		}
		list = append(list, r)
	}
	return list, err
}

func (r *Replica) load(path string) (err error) {
	if r.segments, err = listSegments(path, ".log"); len(r.segments) == 0 {
		return cmp.Or(err, fmt.Errorf("%s: %w: it has no segment", path, ErrDamaged))
	}
	for _, s := range r.segments {
		r.Bytes += s.bytes
	}
	meta, err1 := readPairs(filepath.Join(path, "partition.metadata"), ":")
	epochs, err2 := readCheckpoint(filepath.Join(path, "leader-epoch-checkpoint"))
	for text := range epochs {
		epoch, _ := strconv.ParseInt(text, 10, 32) // 0 otherwise
		r.Epoch = max(r.Epoch, int32(epoch))
	}
	r.topicID, r.Start = meta["topic_id"], max(r.segments[0].offset, r.dir.starts[r.key()])
	return cmp.Or(err1, err2)
}

// end is the offset after the last intact batch.
func (r *Replica) end() int64 {
	end := r.MinEnd()
	_ = r.segments[len(r.segments)-1].each(func(_ []byte, last int64) error { // Cluster.Read reports damage
		end = last + 1
		return nil
	})
	return end
}
