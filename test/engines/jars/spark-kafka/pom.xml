<?xml version="1.0" encoding="UTF-8"?>
<!-- Spark with its Kafka connector, for test/kafka. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>tarn.test</groupId>
    <artifactId>jars</artifactId>
    <version>1</version>
  </parent>
  <artifactId>spark-kafka</artifactId>
  <packaging>pom</packaging>

  <dependencies>
    <dependency>
      <groupId>org.apache.spark</groupId>
      <artifactId>spark-sql_2.13</artifactId>
      <version>4.0.5</version>
    </dependency>
    <dependency>
      <groupId>org.apache.spark</groupId>
      <artifactId>spark-sql-kafka-0-10_2.13</artifactId>
      <version>4.0.5</version>
    </dependency>
  </dependencies>
</project>
