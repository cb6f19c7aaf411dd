package hdfs

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/internal/client/hadoopsasl"
	"github.com/sluicehq/sluice/internal/encoding/pb"
)

// dialDataNode returns a connection that is ready for one operation on the block.
func (c *Client) dialDataNode(ctx context.Context, node datanode, b *block) (net.Conn, error) {
	conn, err := c.dialWithKey(ctx, node, b)
	if errors.Is(err, hadoopsasl.ErrStaleKey) {
		return c.dialWithKey(ctx, node, b)
	}
	return conn, err
}

func (c *Client) dialWithKey(ctx context.Context, node datanode, b *block) (net.Conn, error) {
	key, err := c.encryptionKey(ctx, b)
	if err != nil {
		return nil, err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", node.address(c.cfg.UseHostname))
	if err != nil {
		return nil, err
	}
	port, _ := strconv.Atoi(node.port) // parseBlock has formatted it
	var protected net.Conn
	err = during(ctx, conn, func() (err error) {
		protected, err = c.cfg.Security.DataNode(conn, hadoopsasl.Transfer{Port: port, Token: b.token, Key: key})
		return err
	})
	if err != nil {
		c.dataKey.Store(nil)
		_ = conn.Close()
		return nil, err
	}
	return protected, nil
}

// dataKeyReuse is how long the NameNode's answer about encryption is used. Keys live ten
// hours by default.
const dataKeyReuse = time.Minute

// dataKey is a DataEncryptionKeyProto, a secret, or nil without dfs.encrypt.data.transfer.
type dataKey struct {
	encoded []byte
	fetched time.Time
}

// encryptionKey asks the NameNode, whose configuration decides about encryption.
func (c *Client) encryptionKey(ctx context.Context, b *block) ([]byte, error) {
	if token, _ := pb.Parse(b.token); len(token.Bytes(1)) == 0 {
		return nil, nil // encryption needs block tokens
	}
	if key := c.dataKey.Load(); key != nil && time.Since(key.fetched) < dataKeyReuse {
		return key.encoded, nil
	}
	reply, err := c.namenodes.call(ctx, "getDataEncryptionKey", nil)
	if err != nil {
		return nil, fmt.Errorf("getting the data encryption key: %w", err)
	}
	c.dataKey.Store(&dataKey{encoded: reply.Bytes(1), fetched: time.Now()})
	return reply.Bytes(1), nil
}
