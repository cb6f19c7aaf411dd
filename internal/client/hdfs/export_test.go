package hdfs

// Excluded is the number of DataNodes that new blocks avoid.
func (c *Client) Excluded() int { return len(c.excluded.list()) }
