import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.Trigger;

/** Copies the topic source to the topic target, adds a record to source, and copies again. The arguments are a broker and a directory. */
public class SparkCopy {
    static final String BROKERS = "kafka.bootstrap.servers";

    public static void main(String[] args) throws Exception {
        var spark = SparkSession.builder().master("local[2]").config("spark.driver.host", "127.0.0.1").config("spark.ui.enabled", false)
            .config("spark.sql.warehouse.dir", args[1] + "/warehouse").config("spark.log.level", "WARN").getOrCreate();
        copy(spark, args[0], args[1]);
        spark.sql("SELECT 'new' AS value").write().format("kafka").option(BROKERS, args[0]).option("topic", "source").save();
        copy(spark, args[0], args[1]);
        spark.stop();
    }

    static void copy(SparkSession spark, String broker, String directory) throws Exception {
        spark.readStream().format("kafka").option(BROKERS, broker).option("subscribe", "source").option("startingOffsets", "earliest")
            .option("maxOffsetsPerTrigger", 1200).load().select("key", "value")
            .writeStream().format("kafka").option(BROKERS, broker).option("topic", "target").option("checkpointLocation", directory + "/checkpoint")
            .trigger(Trigger.AvailableNow()).start().awaitTermination();
    }
}
