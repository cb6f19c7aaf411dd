import java.io.File;
import java.net.InetSocketAddress;
import org.apache.hadoop.hive.conf.HiveConf;
import org.apache.hadoop.hive.metastore.HiveMetaStore;
import org.apache.hadoop.hive.metastore.TSetIpAddressProcessor;
import org.apache.hadoop.hive.metastore.api.ThriftHiveMetastore;
import org.apache.hadoop.hive.metastore.txn.TxnDbUtil;
import org.apache.thrift.server.TThreadPoolServer;
import org.apache.thrift.transport.TServerSocket;

/** Serves Hive's metastore on a loopback port. Hive's own main() always listens on every address. */
public class Metastore {
  public static void main(String[] args) throws Exception {
    if (!new File("derby").exists()) {
      TxnDbUtil.prepDb(); // Hive's schema scripts are not on Maven Central
    }
    ThriftHiveMetastore.Iface handler = HiveMetaStore.newRetryingHMSHandler("metastore", new HiveConf(), false);
    TServerSocket socket = new TServerSocket(new InetSocketAddress("127.0.0.1", Integer.parseInt(args[0])));
    new TThreadPoolServer(new TThreadPoolServer.Args(socket).processor(new TSetIpAddressProcessor<>(handler))).serve();
  }
}
