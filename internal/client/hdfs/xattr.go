package hdfs

import (
	"context"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/pb"
)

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
