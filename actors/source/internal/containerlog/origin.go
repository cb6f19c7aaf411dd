package containerlog

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/sluicehq/sluice/persistence/record"
)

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
