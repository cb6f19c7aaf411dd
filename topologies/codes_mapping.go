package topologies

// mappingExplanations are the codes of a mapping file.
var mappingExplanations = map[string]string{
	"SL0520": `
A mapping file replaces an interceptor's Java class with native interceptors.

The mapping file of flume.conf is flume.conf.mapping. The class is not loaded, so it
needs neither Java nor its jar. Its properties have no effect unless the mapping
refers to them as ${this.NAME}. See docs/pipelines/interceptors.md.`,

	"SL0521": `
An entry of a mapping file is incomplete or malformed.

The file has the syntax of a flume.conf. An entry is the lines whose keys begin with
one name of your choice: NAME.class is the interceptor class to replace, NAME.type
the native interceptor, and the other lines are its properties. Entries with the
same class run in the order of the file.`,

	"SL0522": `
An entry of a mapping file replaces nothing.

No interceptor that a source lists has the entry's class as its type. The two must
be equal, including letter case and the final $Builder. Sources, sinks and
serializers cannot be replaced.`,

	"SL0523": `
A mapping file refers to a property that the replaced interceptor does not have.

${this.NAME} is the property NAME of each interceptor that the entry replaces. Set
it in the configuration, or give a default: ${this.NAME:-VALUE}. With an empty
default the line is left out.`,
}
