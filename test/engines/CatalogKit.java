import java.util.HashMap;
import java.util.Map;
import org.apache.iceberg.catalog.CatalogTests;
import org.apache.iceberg.catalog.Namespace;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.rest.RESTCatalog;
import org.junit.jupiter.api.BeforeEach;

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
