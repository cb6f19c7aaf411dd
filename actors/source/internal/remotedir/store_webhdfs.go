package remotedir

import (
	"context"
	"io"
	"path"
	"strconv"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/webhdfs"
)

// webStore cannot tell whether a file has a writer: WebHDFS has no call for that.
type webStore struct{ *webhdfs.Client }

func openWebHDFS(at location) (Store, error) {
	client, err := webhdfs.New(webhdfs.Config{
		URL: at.Store(), Hadoop: at.hadoop, Timeout: callTimeout,
		User: hadoopconf.User(), ProxyUser: at.proxyUser, Kerberos: at.login,
	})
	return webStore{client}, err
}

func webEntry(name string, status webhdfs.FileStatus) Entry {
	return Entry{Path: name, Dir: status.IsDir(), Size: status.Size, Modified: status.Modified(), Version: strconv.FormatUint(status.ID, 10)}
}

func (s webStore) List(ctx context.Context, dir string, visit func(Entry) error) error {
	return s.Client.List(ctx, dir, func(status webhdfs.FileStatus) error { return visit(webEntry(path.Join(dir, status.Name), status)) })
}

func (s webStore) Stat(ctx context.Context, name string) (Entry, error) {
	status, err := s.Client.Stat(ctx, name)
	return webEntry(name, status), err
}

func (s webStore) Open(ctx context.Context, file Entry, offset int64) (io.ReadCloser, error) {
	return s.Client.Open(ctx, file.Path, offset)
}
