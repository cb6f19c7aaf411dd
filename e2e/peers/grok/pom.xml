<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>peers</groupId>
  <artifactId>grok</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>org.jruby.joni</groupId><artifactId>joni</artifactId><version>2.2.10</version></dependency>
  </dependencies>
</project>
