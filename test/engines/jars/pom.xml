<?xml version="1.0" encoding="UTF-8"?>
<!-- The jars of the engines' tests. Each module copies its dependencies to DIR/MODULE:
     mvn -f test/engines/jars -pl MODULE -Dto=DIR validate -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>tarn.test</groupId>
  <artifactId>jars</artifactId>
  <version>1</version>
  <packaging>pom</packaging>

  <properties>
    <iceberg.version>1.12.0</iceberg.version>
    <trino.version>483</trino.version>
  </properties>

  <modules>
    <module>flink</module>
    <module>flink-iceberg</module>
    <module>iceberg</module>
    <module>iceberg-kit</module>
    <module>kafka</module>
    <module>spark</module>
    <module>spark-kafka</module>
    <module>trino</module>
    <module>trino-iceberg</module>
  </modules>

  <build>
    <plugins>
      <plugin>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.8.1</version>
        <executions>
          <execution>
            <phase>validate</phase>
            <goals>
              <goal>copy-dependencies</goal>
            </goals>
            <configuration>
              <outputDirectory>${to}/${project.artifactId}</outputDirectory>
              <includeScope>runtime</includeScope>
              <prependGroupId>true</prependGroupId>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
