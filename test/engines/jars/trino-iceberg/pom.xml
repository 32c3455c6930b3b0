<?xml version="1.0" encoding="UTF-8"?>
<!-- Trino's plugin for Iceberg. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>tarn.test</groupId>
    <artifactId>jars</artifactId>
    <version>1</version>
  </parent>
  <artifactId>trino-iceberg</artifactId>
  <packaging>pom</packaging>

  <dependencies>
    <dependency>
      <groupId>io.trino</groupId>
      <artifactId>trino-iceberg</artifactId>
      <version>${trino.version}</version>
    </dependency>
  </dependencies>
</project>
