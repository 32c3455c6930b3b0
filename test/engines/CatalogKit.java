import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import org.apache.iceberg.HasTableOperations;
import org.apache.iceberg.Table;
import org.apache.iceberg.TableMetadataParser;
import org.apache.iceberg.catalog.CatalogTests;
import org.apache.iceberg.catalog.Namespace;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.exceptions.NotFoundException;
import org.apache.iceberg.rest.RESTCatalog;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Iceberg's CatalogTests on the gateway in the system properties uri and token, as in Iceberg's REST compatibility kit. */
public class CatalogKit extends CatalogTests<RESTCatalog> {
  private final RESTCatalog catalog = initCatalog("tarn", Map.of());

  @BeforeEach
  public void dropEverything() {
    dropBelow(Namespace.empty());
  }

  private void dropBelow(Namespace parent) {
    for (Namespace namespace : catalog.listNamespaces(parent)) {
      dropBelow(namespace);
      catalog.listTables(namespace).forEach(catalog::dropTable);
      if (!namespace.equals(Namespace.of("public"))) {
        catalog.dropNamespace(namespace);
      }
    }
  }

  /**
   * The original moves the metadata file away with java.nio.file.Files, which cannot reach S3, and expects a NotFoundException from loadTable.
   * Tarn derives that file from the table, so it cannot be missing. This checks that the file cannot be deleted, and that only the file of an
   * unknown version is not found.
   */
  @Test
  @Override
  public void testLoadTableWithMissingMetadataFile(@TempDir Path unused) {
    TableIdentifier name = TableIdentifier.of("public", "t");
    Table table = catalog.createTable(name, SCHEMA);
    String file = ((HasTableOperations) table).operations().current().metadataFileLocation();
    assertThatThrownBy(() -> table.io().deleteFile(file)).hasMessageContaining("Status Code: 403");
    assertThat(TableMetadataParser.read(table.io(), file).uuid()).isEqualTo(catalog.loadTable(name).uuid().toString());

    String missing = table.location() + "/metadata/v2.metadata.json";
    assertThatThrownBy(() -> TableMetadataParser.read(table.io(), missing)).isInstanceOf(NotFoundException.class).hasMessageContaining(missing);
  }

  @Override
  protected RESTCatalog catalog() {
    return catalog;
  }

  @Override
  protected RESTCatalog initCatalog(String name, Map<String, String> additional) {
    Map<String, String> properties = new HashMap<>(Map.of(
        "uri", System.getProperty("uri"), "token", System.getProperty("token"), "io-impl", "org.apache.iceberg.aws.s3.S3FileIO",
        "table-default.default-key1", "catalog-default-key1", "table-default.default-key2", "catalog-default-key2",
        "table-default.override-key3", "catalog-default-key3", "table-override.override-key3", "catalog-override-key3",
        "table-override.override-key4", "catalog-override-key4"));
    properties.putAll(additional);
    RESTCatalog created = new RESTCatalog();
    created.initialize(name, properties);
    return created;
  }

  @Override
  protected String baseTableLocation(TableIdentifier table) {
    return "s3://lake/.iceberg/namespaces/" + table.namespace();
  }

  @Override
  protected boolean requiresNamespaceCreate() {
    return true;
  }

  @Override
  protected boolean supportsNestedNamespaces() {
    return true;
  }

  @Override
  protected boolean supportsServerSideRetry() {
    return true;
  }

  @Override
  protected boolean overridesRequestedLocation() {
    return true;
  }

  @Override
  protected boolean supportsNamesWithSlashes() {
    return false;
  }

  @Override
  protected boolean supportsNamesWithDot() {
    return false;
  }
}
