package webhdfs

import (
	"context"
	"encoding/hex"
	"errors"
	"io/fs"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// FileStatus describes a file or a directory.
type FileStatus struct {
	Name        string `json:"pathSuffix"` // only in a listing
	Type        string `json:"type"`
	ID          uint64 `json:"fileId"`
	Size        int64  `json:"length"` // lags while the file has a writer
	ModifiedMs  int64  `json:"modificationTime"`
	Replication int    `json:"replication"`
	Permission  string `json:"permission"` // octal
}

// IsDir reports whether s is a directory.
func (s FileStatus) IsDir() bool { return s.Type == "DIRECTORY" }

// Modified is the time of the last change.
func (s FileStatus) Modified() time.Time { return time.UnixMilli(s.ModifiedMs) }

// Stat describes path, or fails with fs.ErrNotExist.
func (c *Client) Stat(ctx context.Context, path string) (FileStatus, error) {
	var reply struct{ FileStatus FileStatus }
	r := request{method: http.MethodGet, op: "GETFILESTATUS", path: path}
	err := c.call(ctx, r, &reply)
	if err == nil && reply.FileStatus.Type == "" {
		err = r.wrap(&RemoteError{Status: http.StatusOK})
	}
	return reply.FileStatus, err
}

// List calls visit for each entry of dir in the order of their names, a page at a time,
// and stops at its first error.
func (c *Client) List(ctx context.Context, dir string, visit func(FileStatus) error) error {
	r := request{http.MethodGet, "LISTSTATUS_BATCH", dir, url.Values{}}
	for {
		var reply struct {
			DirectoryListing struct {
				PartialListing struct {
					FileStatuses struct{ FileStatus []FileStatus }
				}
				RemainingEntries int
			}
		}
		if err := c.call(ctx, r, &reply); err != nil {
			return err
		}
		page := reply.DirectoryListing.PartialListing.FileStatuses.FileStatus
		for _, entry := range page {
			if err := visit(entry); err != nil {
				return err
			}
		}
		if len(page) == 0 || reply.DirectoryListing.RemainingEntries == 0 {
			return nil
		}
		last := page[len(page)-1].Name
		if last == r.params.Get("startafter") {
			return r.wrap(errors.New("the listing does not advance"))
		}
		r.params.Set("startafter", last)
	}
}

// outcome is the reply of most changes. Some have an empty reply instead.
type outcome struct{ Boolean bool }

// Mkdirs creates dir and the directories above it, unless they exist.
func (c *Client) Mkdirs(ctx context.Context, dir string) error {
	return c.call(ctx, request{http.MethodPut, "MKDIRS", dir, url.Values{"permission": {c.creation.dirMode}}}, &outcome{})
}

// Rename fails with fs.ErrExist rather than overwrite. It fails with fs.ErrNotExist if
// from or the directory of to is missing, and if it was repeated after a lost reply.
func (c *Client) Rename(ctx context.Context, from, to string) error {
	return c.rename(ctx, from, to, "NONE")
}

// RenameOver atomically replaces the file to, if there is one. HttpFS cannot, and fails with fs.ErrExist.
func (c *Client) RenameOver(ctx context.Context, from, to string) error {
	return c.rename(ctx, from, to, "OVERWRITE")
}

func (c *Client) rename(ctx context.Context, from, to, option string) error {
	r := request{http.MethodPut, "RENAME", from, url.Values{"destination": {to}, "renameoptions": {option}}}
	done := outcome{true}
	if err := c.call(ctx, r, &done); err != nil || done.Boolean {
		return err
	}
	// HttpFS ignores the options, and does not say what failed.
	if _, err := c.Stat(ctx, from); err != nil {
		return err
	}
	if _, err := c.Stat(ctx, to); err != nil {
		return err
	}
	return r.wrap(fs.ErrExist)
}

// Delete removes a file or an empty directory. A missing one is no error.
func (c *Client) Delete(ctx context.Context, path string) error {
	return c.call(ctx, request{http.MethodDelete, "DELETE", path, url.Values{"recursive": {"false"}}}, &outcome{})
}

// Truncate shortens a file to length, and must be repeated until it is done: truncating within a
// block goes on in the background. Done also means that the file has no writer. WebHDFS
// cannot revoke a lease; this starts recovery once the holder has been gone for a minute.
func (c *Client) Truncate(ctx context.Context, path string, length int64) (done bool, err error) {
	var reply outcome
	err = c.call(ctx, request{http.MethodPost, "TRUNCATE", path, url.Values{"newlength": {strconv.FormatInt(length, 10)}}}, &reply)
	if errors.Is(err, ErrLeaseHeld) {
		return false, nil
	}
	return reply.Boolean, err
}

// CheckAccess fails with fs.ErrPermission unless the user may create files in dir.
func (c *Client) CheckAccess(ctx context.Context, dir string) error {
	return c.call(ctx, request{http.MethodGet, "CHECKACCESS", dir, url.Values{"fsaction": {"-wx"}}}, &outcome{})
}

// DefaultReplication is dfs.replication, from the client's configuration or the server's.
func (c *Client) DefaultReplication(ctx context.Context) (int, error) {
	if c.creation.replication > 0 {
		return c.creation.replication, nil
	}
	var reply struct{ FsServerDefaults struct{ Replication int } }
	err := c.call(ctx, request{method: http.MethodGet, op: "GETSERVERDEFAULTS", path: "/"}, &reply)
	return reply.FsServerDefaults.Replication, err
}

// SetReplication sets how many replicas a file is to have.
func (c *Client) SetReplication(ctx context.Context, path string, n int) error {
	return c.call(ctx, request{http.MethodPut, "SETREPLICATION", path, url.Values{"replication": {strconv.Itoa(n)}}}, &outcome{})
}

// SetPermission takes a FileStatus.Permission.
func (c *Client) SetPermission(ctx context.Context, path, permission string) error {
	return c.call(ctx, request{http.MethodPut, "SETPERMISSION", path, url.Values{"permission": {permission}}}, &outcome{})
}

// Replicas is how many DataNodes have reported the block that holds the byte at offset.
func (c *Client) Replicas(ctx context.Context, path string, offset int64) (int, error) {
	var reply struct {
		BlockLocations struct{ BlockLocation []struct{ Names []string } }
	}
	params := url.Values{"offset": {strconv.FormatInt(offset, 10)}, "length": {"1"}}
	err := c.call(ctx, request{http.MethodGet, "GETFILEBLOCKLOCATIONS", path, params}, &reply)
	if blocks := reply.BlockLocations.BlockLocation; len(blocks) > 0 {
		return len(blocks[0].Names), err
	}
	return 0, err
}

// SetAttribute sets an extended attribute. It does nothing if the server refuses the call.
func (c *Client) SetAttribute(ctx context.Context, path, key string, value []byte) error {
	params := url.Values{"xattr.name": {key}, "xattr.value": {"0x" + hex.EncodeToString(value)}, "flag": {"CREATE,REPLACE"}}
	err := c.call(ctx, request{http.MethodPut, "SETXATTR", path, params}, &outcome{})
	if refusedForGood(err) {
		return nil
	}
	return err
}

// Attribute returns nil if the file has no such extended attribute, or the server refuses the call.
func (c *Client) Attribute(ctx context.Context, path, key string) ([]byte, error) {
	var reply struct {
		XAttrs []struct{ Name, Value string }
	}
	// To name one that is missing is an error.
	err := c.call(ctx, request{http.MethodGet, "GETXATTRS", path, url.Values{"encoding": {"hex"}}}, &reply)
	if refusedForGood(err) {
		return nil, nil
	}
	for _, attribute := range reply.XAttrs {
		if attribute.Name == key {
			return hex.DecodeString(strings.TrimPrefix(attribute.Value, "0x"))
		}
	}
	return nil, err
}

func refusedForGood(err error) bool {
	refusal, ok := errors.AsType[*RemoteError](err)
	return ok && refusal.Status < http.StatusBadGateway && !refusal.standby() &&
		refusal.Exception != "RetriableException" && refusal.Exception != "SafeModeException"
}
