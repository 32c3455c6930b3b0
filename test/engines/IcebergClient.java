import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.iceberg.*;
import org.apache.iceberg.aws.s3.VendedCredentialsProvider;
import org.apache.iceberg.catalog.Namespace;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.io.CloseableIterable;
import org.apache.iceberg.rest.RESTCatalog;
import org.apache.iceberg.types.Conversions;
import org.apache.iceberg.types.Type;
import org.apache.iceberg.types.Types;
import org.apache.iceberg.util.ByteBuffers;
import org.apache.iceberg.util.UUIDUtil;

/**
 * Iceberg's Java client, for test_java.py. Each line of the input is a call in JSON, and each line of the output has its "result" or its "error".
 *
 * <pre>{"call": "files", "catalog": {"uri": "http://127.0.0.1:9000", "token": "…"}, "table": "public.orders", "snapshot": 3}</pre>
 */
public class IcebergClient {
    static final ObjectMapper JSON = new ObjectMapper();

    final Map<String, String> properties = new HashMap<>();
    final RESTCatalog catalog = new RESTCatalog();
    final JsonNode request;
    final TableIdentifier name;

    public static void main(String[] args) throws IOException {
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));

        for (String line = input.readLine(); line != null; line = input.readLine()) {
            System.out.write(JSON.writeValueAsBytes(answer(JSON.readTree(line))));
            System.out.println();
        }

        System.exit(0);
    }

    static Map<String, Object> answer(JsonNode request) {
        var client = new IcebergClient(request);

        try (var catalog = client.catalog) {
            catalog.initialize("tarn", client.properties);
            return object("result", client.call());
        } catch (Exception e) {
            e.printStackTrace();
            return object("error", e.toString());
        }
    }

    IcebergClient(JsonNode request) {
        this.request = request;
        this.name = TableIdentifier.parse(request.get("table").asText());

        // The default, ResolvingFileIO, needs Hadoop.
        properties.put("io-impl", "org.apache.iceberg.aws.s3.S3FileIO");
        request.get("catalog").properties().forEach(entry -> properties.put(entry.getKey(), entry.getValue().asText()));
    }

    Object call() throws IOException {
        return switch (request.get("call").asText()) {
            case "tables" -> tables();
            case "exists" -> List.of(catalog.namespaceExists(name.namespace()), catalog.tableExists(name));
            case "credentials" -> credentials();
            case "metadata" -> metadata();
            case "manifests" -> manifests();
            case "files" -> files(table().newScan().useSnapshot(number("snapshot")));
            case "appends" -> files(table().newIncrementalAppendScan().fromSnapshotExclusive(number("after")).toSnapshot(number("snapshot")));
            case "write" -> write(request.get("operation").asText());
            default -> throw new IllegalArgumentException("unknown call: " + request);
        };
    }

    Table table() {
        return catalog.loadTable(name);
    }

    long number(String key) {
        return request.get(key).asLong();
    }

    List<String> tables() {
        var names = new ArrayList<String>();

        for (var namespace : catalog.listNamespaces()) {
            catalog.loadNamespaceMetadata(namespace);
            catalog.listViews(namespace).forEach(view -> names.add(view.toString()));
            catalog.listTables(namespace).forEach(table -> names.add(table.toString()));
            catalog.listNamespaces(namespace).forEach(child -> names.add(child.toString()));
        }

        return names;
    }

    /** Fetches new keys, as S3FileIO does when the vended ones expire. */
    List<String> credentials() {
        var settings = new HashMap<>(properties);
        settings.put(VendedCredentialsProvider.URI, "%s/v1/namespaces/%s/tables/%s/credentials".formatted(settings.get("uri"), name.namespace(), name.name()));

        try (var provider = VendedCredentialsProvider.create(settings)) {
            var keys = (software.amazon.awssdk.auth.credentials.AwsSessionCredentials) provider.resolveCredentials();
            return List.of(keys.accessKeyId(), keys.secretAccessKey(), keys.sessionToken());
        }
    }

    /** Returns the metadata as the client has understood it: from the catalog, and from its file. */
    Object metadata() throws IOException {
        var table = (BaseTable) table();
        var loaded = table.operations().current();
        var stored = TableMetadataParser.read(table.io(), loaded.metadataFileLocation());

        return object("loaded", JSON.readTree(TableMetadataParser.toJson(loaded)), "stored", JSON.readTree(TableMetadataParser.toJson(stored)));
    }

    /** Returns the bytes of a snapshot's manifest list and manifests, by their paths. */
    Object manifests() throws IOException {
        var table = table();
        var snapshot = table.snapshot(number("snapshot"));
        var paths = new ArrayList<>(List.of(snapshot.manifestListLocation()));
        snapshot.allManifests(table.io()).forEach(manifest -> paths.add(manifest.path()));

        var contents = new LinkedHashMap<String, byte[]>();

        for (var path : paths) {
            try (InputStream stream = table.io().newInputFile(path).newStream()) {
                contents.put(path, stream.readAllBytes());
            }
        }

        return contents;
    }

    <S extends Scan<S, FileScanTask, ?>> List<Object> files(S scan) throws IOException {
        var files = new ArrayList<Object>();

        try (CloseableIterable<FileScanTask> tasks = scan.includeColumnStats().planFiles()) {
            tasks.forEach(task -> files.add(file(task, scan.schema())));
        }

        return files;
    }

    static Object file(FileScanTask task, Schema schema) {
        var file = task.file();

        return object(
            "path", file.location(),
            "size", file.fileSizeInBytes(),
            "rows", file.recordCount(),
            "sequence", file.dataSequenceNumber(),
            "deleted", task.deletes().stream().mapToLong(DeleteFile::recordCount).sum(),
            "partition", partition(task.spec(), file.partition()),
            "values", file.valueCounts(),
            "nulls", file.nullValueCounts(),
            "nans", file.nanValueCounts(),
            "lower", bounds(schema, file.lowerBounds()),
            "upper", bounds(schema, file.upperBounds()));
    }

    static List<Object> partition(PartitionSpec spec, StructLike values) {
        var fields = new ArrayList<Object>();

        for (int i = 0; i < values.size(); i++) {
            var field = spec.fields().get(i);
            var value = cell(spec.partitionType().fields().get(i).type(), values.get(i, Object.class));
            fields.add(object("source", field.sourceId(), "transform", field.transform().toString(), "value", value));
        }

        return fields;
    }

    static Map<Integer, Object> bounds(Schema schema, Map<Integer, ByteBuffer> encoded) {
        var cells = new HashMap<Integer, Object>();

        Objects.requireNonNullElse(encoded, Map.<Integer, ByteBuffer>of()).forEach((id, bytes) -> {
            var type = schema.findType(id);

            if (type != null) {
                cells.put(id, cell(type, Conversions.fromByteBuffer(type, bytes)));
            }
        });

        return cells;
    }

    /** Returns a value in the form of cells.py. Values that JSON lacks are objects with one key. */
    static Object cell(Type type, Object value) {
        if (value == null) {
            return null;
        }

        return switch (type.typeId()) {
            case TIME, TIMESTAMP -> BigInteger.valueOf((Long) value).multiply(BigInteger.valueOf(1000));
            case FLOAT, DOUBLE -> object("$float", Double.toString(((Number) value).doubleValue()));
            case DECIMAL -> object("$decimal", value.toString());
            case BINARY, FIXED -> object("$bytes", value instanceof ByteBuffer buffer ? ByteBuffers.toByteArray(buffer) : value);
            case UUID -> object("$bytes", UUIDUtil.convert((UUID) value));
            case STRING -> value.toString();
            default -> value;
        };
    }

    Object write(String operation) throws IOException {
        var other = TableIdentifier.of(name.namespace(), name.name() + "_other");

        switch (operation) {
            case "create namespace" -> catalog.createNamespace(Namespace.of("other"));
            case "alter namespace" -> catalog.setProperties(name.namespace(), new HashMap<>(Map.of("owner", "me")));
            case "drop namespace" -> catalog.dropNamespace(name.namespace());
            case "create table" -> catalog.createTable(other, table().schema());
            case "register table" -> catalog.registerTable(other, ((BaseTable) table()).operations().current().metadataFileLocation());
            case "rename table" -> catalog.renameTable(name, other);
            case "drop table" -> catalog.dropTable(name, false);
            case "add column" -> table().updateSchema().addColumn("note", Types.StringType.get()).commit();
            case "put file" -> put(table());
            case "delete file" -> table().io().deleteFile(table().currentSnapshot().manifestListLocation());
            default -> throw new IllegalArgumentException("unknown operation: " + operation);
        }

        return "done";
    }

    static void put(Table table) throws IOException {
        try (var stream = table.io().newOutputFile(table.location() + "/data/new.parquet").createOrOverwrite()) {
            stream.write(1);
        }
    }

    static Map<String, Object> object(Object... keysAndValues) {
        var object = new LinkedHashMap<String, Object>();

        for (int i = 0; i < keysAndValues.length; i += 2) {
            object.put((String) keysAndValues[i], keysAndValues[i + 1]);
        }

        return object;
    }
}
