package hdfs

import (
	"context"
	"net"
)

// dialDataNode returns a connection that is ready for one operation on the block.
func (c *Client) dialDataNode(ctx context.Context, node datanode, _ *block) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", node.address(c.cfg.UseHostname))
}
