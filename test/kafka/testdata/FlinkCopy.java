import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.CheckpointListener;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** Copies the topic source to the topic target. The argument is a broker. */
public class FlinkCopy {
    /** Passes records on, and fails once, after a checkpoint that has some of them. */
    static class FailOnce implements MapFunction<String, String>, CheckpointListener {
        static volatile boolean hasFailed;
        int records;
        int checkpoints;

        public String map(String value) throws InterruptedException {
            records++;
            if (!hasFailed && checkpoints > 1) {
                hasFailed = true;
                System.out.println("failing after a checkpoint");
                throw new IllegalStateException("on purpose");
            }
            Thread.sleep(hasFailed ? 1 : 50);
            return value;
        }

        public void notifyCheckpointComplete(long id) {
            checkpoints += Math.min(records, 1);
        }
    }

    public static void main(String[] args) throws Exception {
        var config = new Configuration();
        config.setString("restart-strategy.type", "fixed-delay");
        config.setString("restart-strategy.fixed-delay.attempts", "1");
        config.setString("pekko.ask.timeout", "2 min");
        var env = StreamExecutionEnvironment.createLocalEnvironment(1, config).enableCheckpointing(200);

        var source = KafkaSource.<String>builder().setBootstrapServers(args[0]).setTopics("source").setGroupId("flink")
            .setBounded(OffsetsInitializer.latest()).setValueOnlyDeserializer(new SimpleStringSchema()).build();
        var sink = KafkaSink.<String>builder().setBootstrapServers(args[0]).setDeliveryGuarantee(DeliveryGuarantee.AT_LEAST_ONCE)
            .setRecordSerializer(KafkaRecordSerializationSchema.builder().setTopic("target").setValueSerializationSchema(new SimpleStringSchema()).build()).build();
        env.fromSource(source, WatermarkStrategy.noWatermarks(), "source").map(new FailOnce()).sinkTo(sink);
        env.execute();
    }
}
