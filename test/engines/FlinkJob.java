import java.util.Map;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.connector.source.util.ratelimit.RateLimiterStrategy;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.datagen.source.DataGeneratorSource;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.table.data.GenericRowData;
import org.apache.flink.table.data.RowData;
import org.apache.flink.table.runtime.typeutils.InternalTypeInfo;
import org.apache.flink.table.types.logical.BigIntType;
import org.apache.iceberg.Schema;
import org.apache.iceberg.catalog.Catalog;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.flink.CatalogLoader;
import org.apache.iceberg.flink.TableLoader;
import org.apache.iceberg.flink.sink.IcebergSink;
import org.apache.iceberg.types.Types.LongType;
import org.apache.iceberg.types.Types.NestedField;

/**
 * Writes the rows (n % keys, n) for n from 0 to rows-1, exactly once. With fewer keys than rows it upserts. The system properties are: rows,
 * keys, table, checkpoints (a directory), restore (a checkpoint; optional), and uri with token, or warehouse for a plain Iceberg table.
 */
public class FlinkJob {
  public static void main(String[] args) throws Exception {
    long rows = Long.getLong("rows");
    long keys = Long.getLong("keys");
    Configuration config = Configuration.fromMap(Map.of(
        "execution.checkpointing.interval", "500ms", "execution.checkpointing.dir", "file://" + System.getProperty("checkpoints"),
        "execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION", "restart-strategy.type", "none",
        "parallelism.default", "1", "rest.bind-address", "127.0.0.1", "rest.bind-port", "0", "jobmanager.bind-host", "127.0.0.1"));
    if (System.getProperty("restore") != null) {
      config.setString("execution.state-recovery.path", System.getProperty("restore"));
    }

    StreamExecutionEnvironment env = StreamExecutionEnvironment.getExecutionEnvironment(config);
    DataStream<RowData> stream = env
        .fromSource(new DataGeneratorSource<>(n -> n, rows, RateLimiterStrategy.perCheckpoint(100), Types.LONG), WatermarkStrategy.noWatermarks(), "numbers")
        .map(n -> (RowData) GenericRowData.of(n % keys, n), InternalTypeInfo.ofFields(new BigIntType(), new BigIntType()));
    IcebergSink.forRowData(stream).tableLoader(table(keys < rows)).upsert(keys < rows).uidSuffix("sink").append();
    env.execute();
    System.out.println("finished");
    System.exit(0);
  }

  static TableLoader table(boolean isKeyed) {
    var hadoop = new org.apache.hadoop.conf.Configuration();
    CatalogLoader loader = System.getProperty("uri") == null
        ? CatalogLoader.hadoop("plain", hadoop, Map.of("warehouse", System.getProperty("warehouse")))
        : CatalogLoader.rest("tarn", hadoop, Map.of("uri", System.getProperty("uri"), "token", System.getProperty("token")));
    Catalog catalog = loader.loadCatalog();
    TableIdentifier name = TableIdentifier.of("public", System.getProperty("table"));
    if (!catalog.tableExists(name)) {
      var columns = java.util.List.of(NestedField.required(1, "id", LongType.get()), NestedField.optional(2, "n", LongType.get()));
      catalog.createTable(name, new Schema(columns, isKeyed ? java.util.Set.of(1) : java.util.Set.of()));
    }
    return TableLoader.fromCatalog(loader, name);
  }
}
