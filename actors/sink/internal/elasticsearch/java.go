package elasticsearch

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/topologies"
)

// javaPlugin is a Flume ElasticSearchEventSerializer or IndexNameBuilder in a JVM.
// Its methods do nothing on nil.
type javaPlugin struct {
	spec    jvm.Spec
	plugin  *jvm.Plugin
	answers []javaAnswer // for each event of the batch
}

type javaAnswer struct {
	text   []byte
	thrown error
}

// newJavaPlugin returns nil unless the property names a Java class. It starts nothing.
func newJavaPlugin(sink topologies.Settings, env api.Env, property, method string, more map[string]string) *javaPlugin {
	settings, ok := topologies.ClassPart(sink, property)
	if !ok {
		return nil
	}
	config, _ := jvm.ConfigFor(settings, env.Log) // the error is in sink.Err
	return &javaPlugin{spec: jvm.Spec{Config: config, Adapter: "Documents", Args: func(e *jvm.Encoder) {
		e.Component(settings)
		e.Map(more)
		e.Text(method)
	}}}
}

func (j *javaPlugin) start(env api.Env) (err error) {
	if j != nil {
		j.plugin, err = jvm.Supervise(jvm.WithCounters(context.Background(), &env.Counters.Java), j.spec)
	}
	return err
}

func (j *javaPlugin) close() {
	if j != nil && j.plugin != nil {
		j.plugin.Close()
	}
}

// ask fills answers. An error is the JVM's, not an event's.
func (j *javaPlugin) ask(ctx context.Context, batch *api.Batch) error {
	if j == nil {
		return nil
	}
	object, err := j.plugin.Await(ctx)
	if err != nil {
		return err
	}
	j.answers = make([]javaAnswer, batch.Len())
	return object.Call(ctx, 0, func(e *jvm.Encoder) { e.Events(batch.Views...) }, func(d *jvm.Decoder) {
		for n := range j.answers {
			if j.answers[n].thrown = object.Failure(d); j.answers[n].thrown == nil {
				j.answers[n].text = bytes.Clone(d.Bytes())
			}
		}
	})
}

// appendDocument adds the document of event n as one line. After an error dst is unchanged.
func (j *javaPlugin) appendDocument(dst []byte, n int) ([]byte, error) {
	answer, line := j.answers[n], bytes.NewBuffer(dst)
	if answer.thrown != nil {
		return dst, answer.thrown
	}
	if err := json.Compact(line, answer.text); err != nil {
		return dst, fmt.Errorf("%s: the document is not JSON: %w", j.spec.Name, err)
	}
	return line.Bytes(), nil
}

// appendIndex is indexNamer.append for event n.
func (j *javaPlugin) appendIndex(dst []byte, namer *indexNamer, n int) ([]byte, error) {
	if err := j.answers[n].thrown; err != nil {
		return dst, err
	}
	return namer.appendName(dst, j.answers[n].text)
}

// readJava reads the parts of the sink that are Java classes.
func (c *settings) readJava(s topologies.Settings, env api.Env) {
	c.javaSerializer = newJavaPlugin(s, env, "serializer", "getContentBuilder", nil)
	c.javaIndex = newJavaPlugin(s, env, "indexNameBuilder", "getIndexName", map[string]string{"indexName": strings.TrimSpace(s.String("indexName"))})
}

func (c *settings) startJava(env api.Env) error {
	err := c.javaSerializer.start(env)
	if err == nil {
		err = c.javaIndex.start(env)
	}
	if err != nil {
		c.closeJava()
	}
	return err
}

func (c *settings) askJava(ctx context.Context, batch *api.Batch) error {
	if err := c.javaSerializer.ask(ctx, batch); err != nil {
		return err
	}
	return c.javaIndex.ask(ctx, batch)
}

func (c *settings) closeJava() {
	c.javaSerializer.close()
	c.javaIndex.close()
}
