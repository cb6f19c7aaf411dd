package storage

import (
	"crypto/rand"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/durable"
)

// parse gives the spellings of a location one form, whose scheme is file, hdfs or s3. As in Java,
// a percent sign is an ordinary character. Its errors do not quote the location.
func parse(location string) (hadoopconf.Path, error) {
	at, err := hadoopconf.ParsePath(location)
	switch {
	case err != nil:
		return at, err
	case at.User != nil:
		return at, errors.New("a location must not hold credentials, since it is written into the table; set them in the node's AWS or Hadoop settings")
	case slices.Contains(strings.Split(at.Path, "/"), ".."):
		return at, errors.New("a location must not contain /../")
	}
	switch at.Scheme {
	case "", "file":
		if !path.IsAbs(at.Path) || at.Host != "" && at.Host != "localhost" {
			return at, errors.New("want an absolute path after three slashes: file:///DIR")
		}
		return hadoopconf.Path{Scheme: "file", Path: path.Clean(at.Path)}, nil
	case "hdfs":
		at.Path = path.Clean(at.Path)
		if at.Host == "" { // fs.defaultFS supplies it
			return at, nil
		}
	case "s3", "s3a", "s3n":
		at.Scheme = "s3"
	default:
		return at, errors.New("want file:///DIR, hdfs://NAMENODE/DIR or s3://BUCKET/PREFIX")
	}
	return at, at.CheckHost()
}

// Dir checks a configured directory, and returns it as it should stand in table metadata.
func Dir(location string) (string, error) {
	at, err := parse(location)
	if at.Scheme == "file" {
		location = at.String() // Spark would look for a bare path in fs.defaultFS
	}
	return strings.TrimRight(location, "/"), err
}

// IsLocal reports whether a location is on the node's own disk.
func IsLocal(location string) bool {
	at, err := parse(location)
	return err == nil && at.Scheme == "file"
}

// Within reports whether a location is dir or lies below it, however each is spelled.
func Within(location, dir string) bool {
	at, badLocation := parse(location)
	parent, badDir := parse(dir)
	return badLocation == nil && badDir == nil && at.Scheme == parent.Scheme && at.Host == parent.Host &&
		strings.HasPrefix(at.Path+"/", strings.TrimRight(parent.Path, "/")+"/")
}

// SameDir reports whether two locations may be one directory. A NameNode has several names, so they are not compared.
func SameDir(a, b string) bool {
	one, badOne := parse(a)
	two, badTwo := parse(b)
	switch {
	case badOne != nil || badTwo != nil || one.Scheme != two.Scheme:
		return false
	case one.Scheme == "s3":
		return Within(a, b) && Within(b, a)
	}
	return one.Path == two.Path || one.Scheme == "file" && durable.SameFile(one.Path, two.Path)
}

const tempPrefix, tempSuffix = ".sluice-", ".tmp"

// TempName names a file that exists for a moment, unless its writer is killed.
func TempName() string {
	return fmt.Sprintf("%s%d-%s%s", tempPrefix, time.Now().UnixMilli(), rand.Text(), tempSuffix)
}

// TempTime returns when TempName made a name.
func TempTime(name string) (created time.Time, isTemp bool) {
	rest, hasPrefix := strings.CutPrefix(name, tempPrefix)
	digits, _, _ := strings.Cut(rest, "-")
	ms, err := strconv.ParseInt(digits, 10, 64)
	return time.UnixMilli(ms), hasPrefix && err == nil && strings.HasSuffix(name, tempSuffix)
}
