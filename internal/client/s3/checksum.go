package s3

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/minio/minio-go/v7"
)

// MD5 takes nearly ten times the CPU of CRC32C, about as much as the rest of an upload. But some stores
// accept a CRC without verifying it, so it is used only once the store has rejected a damaged body.

// ErrChecksum says that the store has received other bytes than the checksum describes.
var ErrChecksum = errors.New("checksum mismatch")

const probeBody, damagedBody = "sluice probe 0", "sluice probe 1"

// PutWithCRC writes an object with a CRC32C trailer; see VerifiesCRC. Unlike Put, it replaces one that
// exists. The library's own retries do not restart the CRC, and end in ErrChecksum.
func (c *Client) PutWithCRC(ctx context.Context, key string, data []byte) error {
	err := c.wrap("PutObject", key, c.putWithCRC(ctx, key, data))
	if hasCode(err, "BadDigest", "InvalidDigest", "XAmzContentChecksumMismatch") {
		return errors.Join(ErrChecksum, err)
	}
	return err
}

func (c *Client) putWithCRC(ctx context.Context, key string, data []byte) error {
	options := c.createOptions("")
	options.DisableContentSha256, options.Checksum = true, minio.ChecksumCRC32C
	_, err := c.core.PutObject(ctx, c.Bucket, key, bytes.NewReader(data), int64(len(data)), "", "", options)
	return err
}

// VerifiesCRC reports whether PutWithCRC works, and detects damage on the way. It writes and deletes key.
// After an error the answer is not known.
func (c *Client) VerifiesCRC(ctx context.Context, key string) (bool, error) {
	err := c.putWithCRC(ctx, key, []byte(probeBody))
	if notImplemented(err) || minio.ToErrorResponse(err).StatusCode/100 == 4 {
		return false, nil
	} else if err != nil {
		return false, c.wrap("PutObject", key, err)
	}
	err = c.PutWithCRC(context.WithValue(ctx, damageProbe{}, true), key, []byte(probeBody))
	return errors.Is(err, ErrChecksum), c.Delete(ctx, key)
}

// damageProbe is a transport that damages the probe of a request which has the zero damageProbe in its context.
type damageProbe struct{ next http.RoundTripper }

func (d damageProbe) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodPut && r.Body != nil && r.Context().Value(damageProbe{}) != nil {
		body, err := io.ReadAll(r.Body)
		if err := errors.Join(err, r.Body.Close()); err != nil {
			return nil, err
		}
		r = r.WithContext(r.Context()) // a copy: a transport must not change the request
		r.Body = io.NopCloser(bytes.NewReader(bytes.Replace(body, []byte(probeBody), []byte(damagedBody), 1)))
	}
	return d.next.RoundTrip(r)
}
