package configs

// brokerRefused would mislead if they were accepted.
var brokerRefused = join(
	refused("Java plug-ins cannot be loaded", Table{
		{Name: "alter.config.policy.class.name", Type: Class},
		{Name: "client.quota.callback.class", Type: Class},
		{Name: "create.topic.policy.class.name", Type: Class},
		{Name: "group.share.dlq.manager.class.name", Type: String, Hidden: true},
		{Name: "group.share.persister.class.name", Type: String, Hidden: true},
		{Name: "group.streams.topology.description.plugin.class", Type: Class},
	}),
	refused("tiered storage needs no plug-in: name the bucket or directory in --tier", Table{
		{Name: "remote.log.metadata.manager.class.name", Type: String},
		{Name: "remote.log.metadata.manager.class.path", Type: String},
		{Name: "remote.log.storage.manager.class.name", Type: String},
		{Name: "remote.log.storage.manager.class.path", Type: String},
	}),
	refused(onlyInFile, Table{
		{Name: "config.providers", Type: List},
	}),
	refused("Java metrics reporters cannot be loaded; scrape /metrics", Table{
		{Name: "kafka.metrics.reporters", Type: List},
		{Name: "metric.reporters", Type: List},
	}),
	refused("name the directories with --data and --disk, or in --server-properties", Table{
		{Name: "log.dir", Type: List},
		{Name: "metadata.log.dir", Type: String},
	}),
	refused("nodes find each other with --routes and --bootstrap, or by the voters in --server-properties", Table{
		{Name: "controller.quorum.bootstrap.servers", Type: List},
		{Name: "controller.quorum.voters", Type: List},
	}),
)
