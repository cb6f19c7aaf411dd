package configs

import "math"

var topicTiering = Table{
	{Name: "remote.storage.enable", Type: Boolean, Default: "false", Doc: "Whether older records move to the tier, the bucket or directory that --tier names."},
	{Name: "local.retention.bytes", Type: Long, Default: "-2", Min: -2, Max: math.MaxInt64, Synonyms: from("log.local.retention.bytes"),
		Doc: "How many bytes of a tiered partition stay on the disks; -2 is retention.bytes."},
	{Name: "local.retention.ms", Type: Long, Default: "-2", Min: -2, Max: math.MaxInt64, Synonyms: from("log.local.retention.ms"),
		Doc: "How long tiered records stay on the disks; -2 is retention.ms."},
	{Name: "remote.copy.lag.bytes", Type: Long, Default: "-1", Min: -1, Max: math.MaxInt64, Synonyms: from("log.remote.copy.lag.bytes"),
		Doc: "Records are uploaded once so many bytes follow them, or after remote.copy.lag.ms; -1 is the local retention."},
	{Name: "remote.copy.lag.ms", Type: Long, Default: "0", Min: -1, Max: math.MaxInt64, Synonyms: from("log.remote.copy.lag.ms"),
		Doc: "How long records wait before they may be uploaded; -1 is the local retention."},
	{Name: "remote.log.copy.disable", Type: Boolean, Default: "false",
		Doc: "Ends uploads; tiered records stay readable."},
	{Name: "remote.log.delete.on.disable", Type: Boolean, Default: "false",
		Doc: "Allows switching remote.storage.enable off, which deletes the tiered records."},
}

var brokerTiering = Table{
	{Name: "remote.log.storage.system.enable", Type: Boolean, Default: "false", ReadOnly: true, AtStart: true, Doc: "Whether the node has a tier; only --tier turns it on."},
	{Name: "log.local.retention.bytes", Type: Long, Default: "-2", Min: -2, Max: math.MaxInt64,
		Doc: "The default of local.retention.bytes."},
	{Name: "log.local.retention.ms", Type: Long, Default: "-2", Min: -2, Max: math.MaxInt64,
		Doc: "The default of local.retention.ms."},
	{Name: "log.remote.copy.lag.bytes", Type: Long, Default: "-1", Min: -1, Max: math.MaxInt64,
		Doc: "The default of remote.copy.lag.bytes."},
	{Name: "log.remote.copy.lag.ms", Type: Long, Default: "0", Min: -1, Max: math.MaxInt64,
		Doc: "The default of remote.copy.lag.ms."},
	{Name: "remote.fetch.max.wait.ms", Type: Int, Default: "500", Min: 1, Max: math.MaxInt32,
		Doc: "How long a fetch waits for the tier at least, unless it has other records."},
	{Name: "remote.list.offsets.request.timeout.ms", Type: Long, Default: "30000", Min: 1, Max: math.MaxInt64,
		Doc: "How long a lookup by time waits for the tier."},
	{Name: "remote.log.manager.copy.max.bytes.per.second", Type: Long, Default: longMax, Min: 1, Max: math.MaxInt64,
		Doc: "Limits a node's uploads to the tier."},
	{Name: "remote.log.manager.fetch.max.bytes.per.second", Type: Long, Default: longMax, Min: 1, Max: math.MaxInt64,
		Doc: "Limits a node's reads from the tier."},
}
