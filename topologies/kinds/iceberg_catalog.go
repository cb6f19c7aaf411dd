package kinds

// icebergCatalogProperties say where the iceberg sink's tables are, and how it logs in there.
var icebergCatalogProperties = []Property{
	{Name: "warehouse", Type: String, Meaning: "The directory of the tables: file:///DIR, hdfs://NAMENODE/DIR or s3://BUCKET/PREFIX. With a catalog it is optional, and is what the catalog calls its warehouse."},
	{Name: "namespace", Type: String, Meaning: "The namespace of the tables, with dots between its levels. In a catalog the default is default; in a directory there is none."},
	{Name: "catalog", Type: String, Meaning: "The URL of a REST catalog, without /v1. Without it, a table's directory says which version is current."},
	{Name: "catalog.token", Type: String, Secret: true, Meaning: "A bearer token for the catalog."},
	{Name: "catalog.credential", Type: String, Secret: true, Meaning: "CLIENT_ID:SECRET, for which an OAuth2 server gives tokens."},
	{Name: "catalog.tokenEndpoint", Type: String, Meaning: "The URL at which catalog.credential gets tokens; the default is the catalog's /v1/oauth/tokens."},
	{Name: "catalog.scope", Type: String, Default: "catalog", Meaning: "The OAuth2 scope of those tokens."},
	{Name: "catalog.signingName", Type: String, Meaning: "The AWS service for which requests are signed with SigV4 and the node's AWS credentials: glue, s3tables or execute-api."},
	{Name: "catalog.signingRegion", Type: String, Meaning: "The region of those signatures; the default is that in the catalog's host name, or else the node's."},
	{Name: "catalog.header.<name>", Type: String, Secret: true, Meaning: "An HTTP header for every request to the catalog."},
	{Name: "catalog.caFile", Type: Path, Meaning: "A PEM file with the CA certificates of the catalog and the token endpoint, in place of the system's."},
	{Name: "catalog.vendedCredentials", Type: Bool, Default: "true", Meaning: "Whether S3 is reached with the credentials and the endpoint that the catalog gives, if any, in place of the node's own."},
	{Name: "catalog.location", Type: String, Meaning: "The directory for new tables, which lie in NAMESPACE/TABLE below it; by default warehouse if that is a directory, or else the catalog's choice. Glue needs one."},
	{Name: "kerberosPrincipal", Type: String, Meaning: "The Kerberos principal for HDFS; without it, the ticket cache is used."},
	{Name: "kerberosKeytab", Type: Path, Meaning: "The keytab of that principal."},
}
