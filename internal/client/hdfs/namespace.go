package hdfs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/pb"
)

// FileInfo describes a file or directory.
type FileInfo struct {
	Name      string
	ID        uint64 // the inode number: it survives a rename and is never reused
	Size      int64  // of an open file, what its writer has reported so far
	ModTime   time.Time
	Type      fs.FileMode // 0, fs.ModeDir or fs.ModeSymlink
	Mode      fs.FileMode // the permission bits
	Encrypted bool        // it lies in an encryption zone
}

func parseFileInfo(status pb.Message) FileInfo {
	const isDir, isSymlink, hasCrypt = 1, 3, 2
	info := FileInfo{
		Name: status.String(2), Size: status.Int(3), ModTime: time.UnixMilli(status.Int(7)), ID: status.Uint(13),
		Encrypted: status.Has(15) || status.Uint(18)&hasCrypt != 0, Mode: fs.FileMode(status.Message(4).Uint(1)) & fs.ModePerm,
	}
	switch status.Uint(1) {
	case isDir:
		info.Type = fs.ModeDir
	case isSymlink:
		info.Type = fs.ModeSymlink
	}
	return info
}

// callOn calls a method whose request starts with a path.
func (c *Client) callOn(ctx context.Context, method, name string, rest pb.Builder) (pb.Message, error) {
	reply, err := c.namenodes.call(ctx, method, append(pb.Builder{}.String(1, name), rest...))
	return reply, pathError(method, name, err)
}

// Stat describes a file or directory.
func (c *Client) Stat(ctx context.Context, name string) (FileInfo, error) {
	reply, err := c.callOn(ctx, "getFileInfo", name, nil)
	if err != nil {
		return FileInfo{}, err
	}
	if !reply.Has(1) {
		return FileInfo{}, pathError("stat", name, fs.ErrNotExist)
	}
	info := parseFileInfo(reply.Message(1))
	info.Name = path.Base(name)
	return info, reply.Err()
}

// List calls visit for each entry of a directory, sorted by name, until it returns an
// error. It holds one page of entries at a time.
func (c *Client) List(ctx context.Context, dir string, visit func(FileInfo) error) error {
	for after := ""; ; {
		reply, err := c.callOn(ctx, "getListing", dir, pb.Builder{}.String(2, after).Bool(3, false))
		if err != nil {
			return err
		}
		if !reply.Has(1) {
			return pathError("list", dir, fs.ErrNotExist)
		}
		page := reply.Message(1)
		entries := page.Messages(1)
		if err := reply.Err(); err != nil {
			return pathError("list", dir, err)
		}
		for _, entry := range entries {
			info := parseFileInfo(entry)
			if after = info.Name; after == "" {
				return pathError("list", dir, errors.New("not a directory"))
			}
			if err := visit(info); err != nil {
				return err
			}
		}
		if len(entries) == 0 || page.Uint(2) == 0 {
			return nil
		}
	}
}

// permission encodes a mode. A default ACL on the parent takes the unmasked one.
func (c *Client) permission(mode fs.FileMode) (masked, unmasked pb.Builder) {
	return pb.Builder{}.Uint(1, uint64(mode&^c.cfg.Umask)), pb.Builder{}.Uint(1, uint64(mode))
}

// MkdirAll creates a directory and its parents.
func (c *Client) MkdirAll(ctx context.Context, dir string) error {
	masked, unmasked := c.permission(0o777)
	_, err := c.callOn(ctx, "mkdirs", dir, pb.Builder{}.Message(2, masked).Bool(3, true).Message(4, unmasked))
	return err
}

// Rename fails with fs.ErrExist if to exists. The directory of to must exist.
func (c *Client) Rename(ctx context.Context, from, to string) error {
	_, err := c.callOn(ctx, "rename2", from, pb.Builder{}.String(2, to).Bool(3, false))
	return err
}

// RenameOver atomically replaces the file to, if there is one.
func (c *Client) RenameOver(ctx context.Context, from, to string) error {
	const overwrite = true
	_, err := c.callOn(ctx, "rename2", from, pb.Builder{}.String(2, to).Bool(3, overwrite))
	return err
}

// Chmod sets the permission bits.
func (c *Client) Chmod(ctx context.Context, name string, mode fs.FileMode) error {
	_, err := c.callOn(ctx, "setPermission", name, pb.Builder{}.Message(2, pb.Builder{}.Uint(1, uint64(mode))))
	return err
}

// Remove deletes a file or an empty directory, bypassing the trash.
func (c *Client) Remove(ctx context.Context, name string) error {
	reply, err := c.callOn(ctx, "delete", name, pb.Builder{}.Bool(2, false))
	if err == nil && !reply.Bool(1) {
		return pathError("delete", name, fs.ErrNotExist)
	}
	return err
}

// CheckWritable says why no file could be created in dir, which need not exist yet.
// It changes nothing, and so cannot see a quota or a lack of DataNodes.
func (c *Client) CheckWritable(ctx context.Context, dir string) error {
	dir, info, err := c.NearestExisting(ctx, dir)
	switch {
	case err != nil:
		return err
	case info.Type != fs.ModeDir:
		return pathError("write to", dir, fmt.Errorf("%w: not a directory", fs.ErrInvalid))
	case info.Encrypted:
		return pathError("write to", dir, ErrEncrypted)
	}
	const writeExecute, safeModeGet = 3, 3
	if _, err := c.callOn(ctx, "checkAccess", dir, pb.Builder{}.Uint(2, writeExecute)); err != nil {
		return err
	}
	// Asking needs no privilege, but a proxy in front of the NameNode may not offer it.
	if reply, err := c.namenodes.call(ctx, "setSafeMode", pb.Builder{}.Uint(1, safeModeGet).Bool(2, true)); err == nil && reply.Bool(1) {
		return ErrSafeMode
	}
	return nil
}

// NearestExisting returns name or the closest of its ancestors that exists.
func (c *Client) NearestExisting(ctx context.Context, name string) (string, FileInfo, error) {
	for {
		info, err := c.Stat(ctx, name)
		if parent := path.Dir(name); errors.Is(err, fs.ErrNotExist) && parent != name {
			name = parent
			continue
		}
		return name, info, err
	}
}

const (
	userNamespace   = 0
	userPrefix      = "user."
	createOrReplace = 3
)

// SetAttribute sets an extended attribute whose key begins with "user.". It does nothing if the
// NameNode refuses the call.
func (c *Client) SetAttribute(ctx context.Context, name, key string, value []byte) error {
	attribute := pb.Builder{}.Uint(1, userNamespace).String(2, strings.TrimPrefix(key, userPrefix)).Bytes(3, value)
	_, err := c.callOn(ctx, "setXAttr", name, pb.Builder{}.Message(2, attribute).Uint(3, createOrReplace))
	if refusedForGood(err) {
		return nil
	}
	return err
}

// Attribute returns nil if the file has no such extended attribute, or the NameNode refuses the call.
func (c *Client) Attribute(ctx context.Context, name, key string) ([]byte, error) {
	reply, err := c.callOn(ctx, "getXAttrs", name, nil) // to name one that is missing is an error
	if refusedForGood(err) {
		return nil, nil
	}
	for _, attribute := range reply.Messages(1) {
		if attribute.Uint(1) == userNamespace && userPrefix+attribute.String(2) == key {
			return attribute.Bytes(3), nil
		}
	}
	return nil, err
}

func refusedForGood(err error) bool {
	return !slices.Contains([]string{"", "StandbyException", "RetriableException", "SafeModeException"}, thrown(err).Class)
}
