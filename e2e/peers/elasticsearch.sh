# shellcheck shell=bash disable=SC2154
# One Elasticsearch node with TLS, passwords and API keys, from Elastic's minimal distribution
# for integration tests. Server: elasticsearch. Values: url, user, password, truststore (PEM).

get() {
  local version=8.17.4
  (cd "$home" && mvn -q -B dependency:copy -DoutputDirectory="$home" \
    "-Dartifact=org.elasticsearch.distribution.integ-test-zip:elasticsearch:$version:zip")
  unzip -q -o "$home/elasticsearch-$version.zip" -d "$home"
  mv "$home/elasticsearch-$version" "$home/dist"
  rm "$home/elasticsearch-$version.zip"
  # The launcher insists on loading the telemetry agent, which may open connections: put in an empty one.
  (
    agent=$(ls "$home"/dist/modules/apm/elastic-apm-agent-*.jar)
    rm "$agent" && mkdir -p "$home/agent" && cd "$home/agent" || exit
    echo 'package noop; public class Agent { public static void premain(String args) {} }' >Agent.java
    echo 'Premain-Class: noop.Agent' >manifest
    javac -d . Agent.java && jar cfm "$agent" manifest noop
  )
  analysis_module "$version"
}

# analysis_module VERSION: the index that stores API keys names three analysis components,
# which this distribution lacks and which only a search for users by email needs.
analysis_module() (
  module=$home/dist/modules/analysis-names
  mkdir -p "$module" "$home/analysis" && cd "$home/analysis" || exit
  cat >Names.java <<'EOF'
package names;

import java.util.Map;
import org.apache.lucene.analysis.TokenStream;
import org.apache.lucene.analysis.standard.StandardTokenizer;
import org.elasticsearch.index.analysis.*;
import org.elasticsearch.indices.analysis.AnalysisModule.AnalysisProvider;
import org.elasticsearch.plugins.*;

public class Names extends Plugin implements AnalysisPlugin {
  record Unchanged(String name) implements TokenFilterFactory {
    public TokenStream create(TokenStream in) { return in; }
  }
  public Map<String, AnalysisProvider<TokenFilterFactory>> getTokenFilters() {
    return Map.of("pattern_capture", (i, e, name, s) -> new Unchanged(name), "unique", (i, e, name, s) -> new Unchanged(name));
  }
  public Map<String, AnalysisProvider<TokenizerFactory>> getTokenizers() {
    return Map.of("uax_url_email", (i, e, name, s) -> TokenizerFactory.newFactory(name, StandardTokenizer::new));
  }
}
EOF
  javac -proc:none -cp "$home/dist/lib/*" -d . Names.java && jar cf "$module/names.jar" names
  printf '%s\n' name=analysis-names description=stand-ins "version=$1" "elasticsearch.version=$1" java.version=17 \
    classname=names.Names >"$module/plugin-descriptor.properties"
)

run() {
  local port java_home password=peer-password user=()
  port=$(free_port)
  java_home=$(dirname "$(dirname "$(readlink -f "$(command -v java)")")")
  cp -rL "$home/dist" node
  mkdir -p node/plugins node/logs node/tmp
  openssl req -x509 -newkey rsa:2048 -nodes -days 30 -subj /CN=elasticsearch -addext subjectAltName=IP:127.0.0.1 \
    -keyout node/config/http.key -out node/config/http.crt 2>/dev/null
  ES_JAVA_HOME=$java_home node/bin/elasticsearch-users useradd admin -p "$password" -r superuser
  printf '%s\n' -Xms384m -Xmx384m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-AlwaysPreTouch \
    "-Djava.io.tmpdir=$dir/node/tmp" >node/config/jvm.options
  cat >node/config/elasticsearch.yml <<EOF
discovery.type: single-node
network.host: 127.0.0.1
http.port: $port
transport.port: $(free_port)
cluster.routing.allocation.disk.threshold_enabled: false
indices.breaker.total.use_real_memory: false
xpack.security.enabled: true
xpack.security.http.ssl: {enabled: true, key: http.key, certificate: http.crt}
EOF
  if [ "$(id -u)" = 0 ]; then # the server does not run as root
    chmod a+x "$dir"
    chown -R 65534 node
    user=(setpriv --reuid=65534 --regid=65534 --clear-groups)
  fi
  # The launcher forks the server, which ends when the launcher does.
  serve elasticsearch "${user[@]}" env "ES_JAVA_HOME=$java_home" "ES_TMPDIR=$dir/node/tmp" "$dir/node/bin/elasticsearch"
  await elasticsearch curl -fs --noproxy '*' --cacert node/config/http.crt -u "admin:$password" \
    "https://127.0.0.1:$port/_cluster/health?wait_for_status=yellow"
  ready "url=https://127.0.0.1:$port" user=admin "password=$password" "truststore=$dir/node/config/http.crt"
}
