// Package stores implements tierstore.Store for S3, HDFS and a shared directory.
package stores

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"syscall"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/client/s3"
	"github.com/sluicehq/sluice/internal/tierstore"
)

// TempSuffix marks a file until it is complete.
const TempSuffix = ".tmp"

// Open returns the store at a URL, with the Hadoop and AWS settings that sinks use. It opens no
// connection, and its errors do not quote the URL.
func Open(url string, login kerberos.Config) (tierstore.Store, error) {
	at, err := hadoopconf.ParsePath(url)
	if err != nil {
		return nil, err
	}
	at.Path = path.Clean(at.Path)
	switch at.Scheme {
	case "file":
		if at.Host != "" {
			return nil, errors.New("want an absolute path after three slashes: file:///DIR")
		}
		return directory(at.Path), nil
	case "hdfs", "s3", "s3a", "s3n":
	default:
		return nil, errors.New("want s3://BUCKET/PREFIX, hdfs://NAMENODE/DIR or file:///DIR")
	}
	conf, err := hadoopconf.Load()
	if err != nil {
		return nil, fmt.Errorf("read Hadoop's configuration: %w", err)
	}
	if at, err = conf.Qualify(at, hadoopconf.User()); err == nil {
		err = at.CheckHost()
	}
	switch {
	case err != nil:
		return nil, err
	case at.Scheme == "hdfs":
		return openHDFS(at, conf, login)
	}
	return openS3(at, conf)
}

// Refused reports whether a store has rejected the credentials, their permissions or the bucket.
// Unlike an outage, that does not pass by itself.
func Refused(err error) bool {
	if response, ok := errors.AsType[*s3.Error](err); ok {
		switch response.Status {
		case http.StatusMovedPermanently, http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden:
			return true
		}
		return response.Code == "NoSuchBucket"
	}
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
