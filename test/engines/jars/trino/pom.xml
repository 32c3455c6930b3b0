<?xml version="1.0" encoding="UTF-8"?>
<!-- The server of Trino, without plugins. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>tarn.test</groupId>
    <artifactId>jars</artifactId>
    <version>1</version>
  </parent>
  <artifactId>trino</artifactId>
  <packaging>pom</packaging>

  <dependencies>
    <dependency>
      <groupId>io.trino</groupId>
      <artifactId>trino-main</artifactId>
      <version>${trino.version}</version>
    </dependency>
  </dependencies>
</project>
