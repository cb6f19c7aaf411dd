package s3

import (
	"context"
	"errors"
	"net/http"

	"github.com/minio/minio-go/v7"
)

// DeleteObjects removes up to 1,000 objects in one request, and returns the errors of single keys.
// A missing object is no error. errors.ErrUnsupported, for the request or for a key, says that
// Delete may work where this does not.
func (c *Client) DeleteObjects(ctx context.Context, keys []string) (failed map[string]error, err error) {
	objects := func(yield func(minio.ObjectInfo) bool) {
		for _, key := range keys {
			if !yield(minio.ObjectInfo{Key: key}) {
				return
			}
		}
	}
	results, err := c.core.RemoveObjectsWithIter(ctx, c.Bucket, objects, minio.RemoveObjectsOptions{})
	if err != nil {
		return nil, c.wrap("DeleteObject", "", err)
	}
	failed = make(map[string]error, len(keys))
	for _, key := range keys {
		failed[key] = errors.ErrUnsupported // unless the response names it
	}
	for result := range results {
		response := minio.ToErrorResponse(result.Err)
		switch {
		case result.Err == nil, response.StatusCode == 0 && response.Code == "NoSuchKey":
			delete(failed, result.ObjectName)
		case result.ObjectName == "": // the response cannot be parsed
		case response.StatusCode == 0 && response.Code != "":
			response.StatusCode = http.StatusOK
			failed[result.ObjectName] = c.wrap("DeleteObject", result.ObjectName, response)
		case rejectsRequest(response.StatusCode):
			return nil, errors.ErrUnsupported
		default:
			return nil, c.wrap("DeleteObject", result.ObjectName, result.Err)
		}
	}
	return failed, ctx.Err()
}

// rejectsRequest reports whether a store, proxy or policy may answer so to a request that it does not know.
func rejectsRequest(status int) bool {
	switch status {
	case http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed,
		http.StatusRequestEntityTooLarge, http.StatusNotImplemented:
		return true
	}
	return false
}
