// Package containerlog reads the log files of container runtimes, in the CRI format and in
// Docker's json-file format. Both write a long line as several entries.
package containerlog

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

// entry is a line of a log file.
type entry struct {
	text    []byte
	stream  string // "" if the line is in neither format
	time    time.Time
	partial bool // the next entry of the stream continues it
}

func parse(line []byte) entry {
	format := parseCRI
	if bytes.HasPrefix(line, []byte("{")) {
		format = parseDocker
	}
	if e := format(line); e.stream != "" {
		return e
	}
	return entry{text: line}
}

// parseCRI reads "TIME STREAM TAGS TEXT".
func parseCRI(line []byte) (e entry) {
	stamp, line, _ := bytes.Cut(line, []byte(" "))
	stream, line, _ := bytes.Cut(line, []byte(" "))
	tags, text, _ := bytes.Cut(line, []byte(" "))
	tag, _, _ := bytes.Cut(tags, []byte(":"))
	e.text, e.partial = text, string(tag) == "P"
	switch {
	case !e.partial && string(tag) != "F", e.time.UnmarshalText(stamp) != nil:
	case string(stream) == "stdout":
		e.stream = "stdout"
	case string(stream) == "stderr":
		e.stream = "stderr"
	}
	return e
}

func parseDocker(line []byte) entry {
	var fields struct {
		Log    *string
		Stream string
		Time   time.Time
	}
	if json.Unmarshal(line, &fields) != nil || fields.Log == nil || fields.Time.IsZero() || fields.Stream != "stdout" && fields.Stream != "stderr" {
		return entry{}
	}
	text, whole := bytes.CutSuffix([]byte(*fields.Log), []byte("\n"))
	return entry{text, fields.Stream, fields.Time, !whole}
}

const (
	// configBytesMax bounds Docker's description of a container, which has its environment and labels.
	configBytesMax = 4 << 20
	// nameBytesMax bounds the name of a container or an image.
	nameBytesMax = 1024
	// shortIDLength is what docker ps shows of an id.
	shortIDLength = 12
)

var (
	// kubeletPath matches a log in /var/log/pods, also a rotated one, and its link in /var/log/containers.
	kubeletPath = regexp.MustCompile(`/(?P<namespace>[^/_]+)_(?P<pod>[^/_]+)_[^/_]+/(?P<container>[^/]+)/\d+\.log[^/]*$|` +
		`/(?P<pod>[^/_]+)_(?P<namespace>[^/_]+)_(?P<container>[^/_]+)-[0-9a-f]{64}\.log$`)
	// dockerPath matches a log of the json-file driver, also a rotated one.
	dockerPath = regexp.MustCompile(`/([0-9a-f]{64})-json\.log[^/]*$`)
)

// Origin is the container that writes a log. The zero value knows none.
type Origin struct {
	path    string
	kubelet []string // the submatches of kubeletPath

	id, name, image string      // with Docker
	config          os.FileInfo // that was last read
}

// Update finds the container of the log at path. Docker has its name in a file beside the
// log. While that cannot be read, the last name stays, or else the short id stands for it.
func (o *Origin) Update(path string) {
	if path != o.path {
		var id string
		if match := dockerPath.FindStringSubmatch(path); match != nil {
			id = match[1]
		}
		if id != o.id {
			*o = Origin{id: id, name: id[:min(len(id), shortIDLength)]}
		}
		o.path, o.kubelet = path, kubeletPath.FindStringSubmatch(path)
	}
	if o.id != "" {
		o.readConfig(filepath.Join(filepath.Dir(path), "config.v2.json"))
	}
}

func (o *Origin) readConfig(path string) {
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() > configBytesMax {
		return
	}
	if last := o.config; last != nil && os.SameFile(last, info) && last.Size() == info.Size() && last.ModTime().Equal(info.ModTime()) {
		return
	}
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return
	}
	defer func() { _ = file.Close() }()
	o.config = info
	var config struct {
		Name   string
		Config struct{ Image string }
	}
	err = json.NewDecoder(io.LimitReader(file, configBytesMax)).Decode(&config)
	name, image := strings.TrimPrefix(config.Name, "/"), config.Config.Image
	if err == nil && name != "" && max(len(name), len(image)) <= nameBytesMax {
		o.name, o.image = name, image
	}
}

// SetHeaders sets namespace, pod and container for a log of the kubelet, and container,
// container_id and image for one of Docker.
func (o *Origin) SetHeaders(batch *record.Slab) {
	set := func(key, value string) {
		if value != "" {
			batch.SetCommon(key, []byte(value))
		}
	}
	for i := 1; i < len(o.kubelet); i++ {
		set(kubeletPath.SubexpNames()[i], o.kubelet[i])
	}
	set("container", o.name)
	set("container_id", o.id)
	set("image", o.image)
}
