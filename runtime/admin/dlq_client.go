package admin

import (
	"context"
	"net/url"
	"strconv"
)

// DeadLetterQueues lists the queues of one node, or of the cluster if node is "".
func (c *Client) DeadLetterQueues(ctx context.Context, node string) (DeadLetterQueues, error) {
	return get[DeadLetterQueues](ctx, c, dlqURL("", node, url.Values{}))
}

// DeadLetters returns a page of a node's queue. It ignores q.IDs.
func (c *Client) DeadLetters(ctx context.Context, node string, q DeadLetterQuery) (DeadLetterPage, error) {
	return get[DeadLetterPage](ctx, c, dlqURL("/letters", node, url.Values{
		"queue": {q.Queue}, "code": {q.Code}, "where": {q.Where}, "cursor": {q.Cursor},
		"limit": {strconv.Itoa(q.Limit)}, "maxBody": {strconv.Itoa(q.MaxBody)}, "unredacted": {strconv.FormatBool(q.Unredacted)},
	}))
}

// DeadLetter returns one letter, whole.
func (c *Client) DeadLetter(ctx context.Context, node, queue, id string) (DeadLetter, error) {
	return get[DeadLetter](ctx, c, dlqURL("/letter", node, url.Values{"queue": {queue}, "id": {id}}))
}

// UnredactedDeadLetter is DeadLetter, with the event even if that has not passed its source's masking.
func (c *Client) UnredactedDeadLetter(ctx context.Context, node, queue, id string) (DeadLetter, error) {
	return get[DeadLetter](ctx, c, dlqURL("/letter", node, url.Values{"queue": {queue}, "id": {id}, "unredacted": {"true"}}))
}

// EditDeadLetter changes a letter and returns it.
func (c *Client) EditDeadLetter(ctx context.Context, node string, edit DeadLetterEdit) (DeadLetter, error) {
	return post[DeadLetter](ctx, c, dlqURL("/edit", node, url.Values{}), edit)
}

// RedriveDeadLetters starts a redrive.
func (c *Client) RedriveDeadLetters(ctx context.Context, node string, request DeadLetterRedrive) (DeadLetterJob, error) {
	return post[DeadLetterJob](ctx, c, dlqURL("/redrive", node, url.Values{}), request)
}

// PurgeDeadLetters starts a purge.
func (c *Client) PurgeDeadLetters(ctx context.Context, node string, request DeadLetterPurge) (DeadLetterJob, error) {
	return post[DeadLetterJob](ctx, c, dlqURL("/purge", node, url.Values{}), request)
}

// DeadLetterJob returns the progress of a redrive or purge.
func (c *Client) DeadLetterJob(ctx context.Context, node, id string) (DeadLetterJob, error) {
	return get[DeadLetterJob](ctx, c, dlqURL("/job", node, url.Values{"id": {id}}))
}

// CancelDeadLetterJob stops a redrive or purge.
func (c *Client) CancelDeadLetterJob(ctx context.Context, node, id string) (DeadLetterJob, error) {
	return post[DeadLetterJob](ctx, c, dlqURL("/cancel", node, url.Values{}), deadLetterCancel{id})
}

func dlqURL(route, node string, query url.Values) string {
	if node != "" {
		query.Set("node", node)
	}
	return dlqPath + route + "?" + query.Encode()
}
