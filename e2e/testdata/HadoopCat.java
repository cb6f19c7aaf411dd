import java.io.*;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.Map;
import org.apache.avro.file.DataFileReader;
import org.apache.avro.generic.*;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.io.*;
import org.apache.hadoop.io.compress.*;

/** Decompresses each file of the directories given, with Hadoop's or Avro's classes, into DIRECTORY.txt. */
public class HadoopCat {
  static final Map<String, Class<?>> STAND_INS = Map.of(
      "com.hadoop.compression.lzo.LzoCodec", io.airlift.compress.lzo.LzoCodec.class,
      "com.hadoop.compression.lzo.LzopCodec", io.airlift.compress.lzo.LzopCodec.class,
      "org.apache.hadoop.io.compress.ZStandardCodec", io.airlift.compress.zstd.ZstdCodec.class);

  public static void main(String[] directories) throws Exception {
    Configuration conf = new Configuration() {
      @Override
      public Class<?> getClassByName(String name) throws ClassNotFoundException {
        return STAND_INS.containsKey(name) ? STAND_INS.get(name) : super.getClassByName(name);
      }
    };
    conf.set("io.compression.codecs", String.join(",", STAND_INS.keySet()));
    for (String directory : directories) {
      try (OutputStream out = new BufferedOutputStream(new FileOutputStream(directory + ".txt"))) {
        // A kill just after a file is created can leave it empty until a later start.
        for (File file : new File(directory).listFiles(f -> f.length() > 0 || !f.getName().endsWith(".tmp"))) {
          try {
            cat(conf, file, out);
          } catch (Exception e) {
            throw new IOException(file.toString(), e);
          }
        }
      }
    }
  }

  static void cat(Configuration conf, File file, OutputStream out) throws IOException {
    if (file.getParent().endsWith("Avro")) {
      try (DataFileReader<GenericRecord> in = new DataFileReader<>(file, new GenericDatumReader<>())) {
        for (GenericRecord event : in) {
          ByteBuffer body = (ByteBuffer) event.get("body");
          out.write(body.array(), body.position(), body.remaining());
          out.write('\n');
        }
      }
      return;
    }
    Path path = new Path(file.toURI());
    if (!file.getParent().endsWith("SequenceFile")) {
      CompressionCodec codec = new CompressionCodecFactory(conf).getCodec(path);
      try (InputStream in = codec.createInputStream(Files.newInputStream(file.toPath()))) {
        in.transferTo(out);
      }
      return;
    }
    try (SequenceFile.Reader in = new SequenceFile.Reader(conf, SequenceFile.Reader.file(path))) {
      LongWritable key = new LongWritable();
      for (BytesWritable value = new BytesWritable(); in.next(key, value); ) {
        if (key.get() != 1700000000000L) {
          throw new IOException("the key " + key + " is not the event's timestamp");
        }
        out.write(value.copyBytes());
        out.write('\n');
      }
    }
  }
}
