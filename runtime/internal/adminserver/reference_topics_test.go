package adminserver

import (
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/records"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/topics"
)

const (
	topicErrors  = "403 the caller's [ACLs](../secure/admin-access.md#acls) do not allow it; 404 no such topic, or the node has no broker; 422 the request is invalid, and the error says why"
	recordErrors = topicErrors + "; 503 too many requests for records, or no leader"
	recordsQuery = "`topic`: its name; `partition`: a number or a range such as 0-9, of at most 1,000 partitions, and all by default; " +
		"`cursor`: begin at `older` or `newer` of an earlier page with the same partitions; `offset`: begin before this offset in each partition; " +
		"`time`: begin before the first record at or after this RFC 3339 time; `filter`: an expression that a record must match; " +
		"`text`: up to 1 KiB that its key, value or headers must contain, in any ASCII case; `isolation`: committed, the default, or uncommitted; " + decodeQuery + "; "
	recordQuery = "`topic`, `partition` and `offset`: which record; `isolation`: committed, the default, or uncommitted"
	decodeQuery = "`decode`: false leaves keys and values with a schema id as bytes"
)

var _ = describe(map[string]routeDoc{
	"GET /api/v1/schemas": {
		summary:  "The subjects of the node's [schema registry](../kafka/schemas.md) that the caller may read.",
		response: SchemaSubjects{}, errors: "503 the registry is unavailable",
	},
	"GET /api/v1/schema": {
		summary: "One version of a subject.", query: "`subject`: its name; `version`: a number, by default the latest",
		response: SchemaVersion{}, errors: "400 a bad parameter; 403 the caller's ACLs do not allow it; 404 no such subject or version; 503 the registry is unavailable",
	},
	"GET /api/v1/topics": {
		summary: "A page of the cluster's topics, with their sizes and rates.",
		query: "`q`: a part of the name, in any case; `sort`: name, health, partitions, replicas, records, bytes, rate or groups, with a leading minus for descending; " +
			"`internal`: true includes the cluster's own topics; `offset`: how many topics to skip; `limit`: how many to list, 50 by default and 1,000 at most",
		response: topics.TopicList{}, errors: "400 a bad parameter; 404 the node has no broker",
	},
	"GET /api/v1/topic": {
		summary:  "A topic with a page of its partitions, and up to 50 of the groups that read it.",
		query:    "`topic`: its name; `offset`: how many partitions to skip; `limit`: how many to list, 50 by default and 1,000 at most",
		response: topics.TopicDetail{}, errors: "404 no such topic, or the node has no broker",
	},
	"GET /api/v1/topic/configs": {
		summary: "A topic's configs, by name. Needs DESCRIBE_CONFIGS on it.", query: "`topic`: its name", response: []topics.TopicConfig{}, errors: topicErrors,
	},
	"POST /api/v1/topic/configs": {
		summary: "Sets and resets configs of a topic, all or none. Needs ALTER_CONFIGS on it.", request: topics.AlterTopicConfigs{}, response: struct{}{}, errors: topicErrors,
	},
	"POST /api/v1/topic/create": {
		summary: "Creates a topic, and returns when it takes records. Needs CREATE on it or on the cluster.", request: topics.NewTopic{}, response: struct{}{}, errors: topicErrors,
	},
	"POST /api/v1/topic/delete": {
		summary: "Deletes a topic with all its records. Needs DELETE on it.", request: topics.DeleteTopic{}, response: struct{}{}, errors: topicErrors,
	},
	"POST /api/v1/scale/partitions": {
		summary: "Adds partitions to a topic, or removes some from one with [ordered scaling](../kafka/ordered-scaling.md). Needs ALTER on it.",
		request: topics.ScalePartitions{}, response: struct{}{}, errors: topicErrors,
	},
	"GET /api/v1/records": {
		summary: "A page of a topic's records, merged by timestamp, with the first 2 KiB of each value. Needs READ on the topic. " +
			"A request scans for 1 s or 128 MiB at most, so a page may be short or empty before the end: go on from its cursor while `before` or `after` is above 0.",
		query: recordsQuery + "`direction`: older, the default, reads back from the end, newer reads on from the start, and tail reads the newest records after the cursor; " +
			"`limit`: how many records, 50 by default and 500 at most; `wait`: how many seconds a tail waits for records, 20 at most",
		response: admin.RecordPage{}, errors: recordErrors,
	},
	"GET /api/v1/records/export": {
		summary: "A page of whole records as a file, which ends after about 16 MiB. Needs READ on the topic. The header `Sluice-Cursor` is the cursor of the next page, " +
			"`Sluice-Remaining` the offsets left to scan, `Sluice-Records` the records sent, and `Sluice-Unreadable` those that the filter or the decoder failed on.",
		query:    recordsQuery + "`direction`: older, the default, or newer; `limit`: how many records, 50 by default and 10,000 at most; `format`: jsonl, the default, or csv",
		response: "JSON lines or CSV", errors: recordErrors,
	},
	"GET /api/v1/record": {
		summary: "One record, with the first 256 KiB of its value. Needs READ on the topic.", query: recordQuery, response: admin.Record{}, errors: recordErrors,
	},
	"GET /api/v1/record/download": {
		summary: "The whole value or key of a record. Needs READ on the topic.", query: recordQuery + "; `part`: value, the default, or key",
		response: "`application/octet-stream`", errors: recordErrors,
	},
	"POST /api/v1/record/produce": {
		summary: "Writes one record with `acks=all`. Needs WRITE on the topic. The audit log gets the topic and partition only.",
		request: records.NewRecord{}, response: records.ProducedRecord{}, errors: topicErrors + "; 503 no leader, or no acknowledgement in 10 s",
	},
})
