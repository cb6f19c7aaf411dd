package webhdfs

import (
	"context"
	"encoding/hex"
	"errors"
	"net/http"
	"net/url"
	"strings"
)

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
