import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hbase.Cell;
import org.apache.hadoop.hbase.CellUtil;
import org.apache.hadoop.hbase.HBaseConfiguration;
import org.apache.hadoop.hbase.HRegionLocation;
import org.apache.hadoop.hbase.NamespaceDescriptor;
import org.apache.hadoop.hbase.ServerName;
import org.apache.hadoop.hbase.TableName;
import org.apache.hadoop.hbase.client.*;
import org.apache.hadoop.hbase.security.access.AccessControlClient;
import org.apache.hadoop.hbase.security.access.Permission;
import org.apache.hadoop.hbase.util.Bytes;
import org.apache.hadoop.security.UserGroupInformation;

/**
 * Runs commands from standard input with HBase's own client. A command is "VERB TABLE ARG...".
 * Its output ends with a line "ok", or "failed: REASON".
 */
public class Client {
  public static void main(String[] args) throws Exception {
    Configuration conf = HBaseConfiguration.create();
    if ("kerberos".equals(conf.get("hbase.security.authentication"))) {
      UserGroupInformation.setConfiguration(conf);
      UserGroupInformation.loginUserFromKeytab(
          conf.get("hbase.master.kerberos.principal").replace("_HOST", "localhost"), conf.get("hbase.master.keytab.file"));
    }
    try (Connection connection = ConnectionFactory.createConnection(conf)) {
      BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
      for (String line; (line = in.readLine()) != null; ) {
        try (Admin admin = connection.getAdmin()) {
          run(connection, admin, line.split(" "));
          System.out.println("ok");
        } catch (Throwable e) {
          System.out.println("failed: " + e.toString().replace('\n', ' '));
        }
      }
    }
  }

  static void run(Connection connection, Admin admin, String[] words) throws Throwable {
    TableName name = TableName.valueOf(words[1]);
    switch (words[0]) {
      case "namespace" -> admin.createNamespace(NamespaceDescriptor.create(words[1]).build());
      case "create" -> { // FAMILY SPLIT...
        TableDescriptor table = TableDescriptorBuilder.newBuilder(name).setColumnFamily(ColumnFamilyDescriptorBuilder.of(words[2])).build();
        admin.createTable(table, Arrays.stream(words).skip(3).map(Bytes::toBytes).toArray(byte[][]::new));
      }
      case "family" -> admin.addColumnFamily(name, ColumnFamilyDescriptorBuilder.of(words[2]));
      case "readonly" -> admin.modifyTable(TableDescriptorBuilder.newBuilder(admin.getDescriptor(name)).setReadOnly(true).build());
      case "grant" -> { // USER ACTIONS [FAMILY]
        while (!admin.isTableAvailable(AccessControlClient.ACL_TABLE_NAME)) { // the master creates it after its start
          Thread.sleep(100);
        }
        AccessControlClient.grant(connection, name, words[2], words.length > 4 ? Bytes.toBytes(words[4]) : null, null,
            new Permission(Bytes.toBytes(words[3])).getActions());
      }
      case "disable" -> admin.disableTable(name);
      case "enable" -> admin.enableTable(name);
      case "split" -> { // ROW
        byte[] row = Bytes.toBytes(words[2]);
        admin.splitRegionAsync(connection.getRegionLocator(name).getRegionLocation(row, true).getRegion().getRegionName(), row).get();
      }
      case "move" -> { // every region to the other server
        for (HRegionLocation location : connection.getRegionLocator(name).getAllRegionLocations()) {
          List<ServerName> others = new ArrayList<>(admin.getRegionServers());
          others.remove(location.getServerName());
          admin.move(location.getRegion().getEncodedNameAsBytes(), others.get(0));
        }
      }
      case "regions" -> admin.getRegions(name).forEach(region -> System.out.println(region.getEncodedName()));
      case "requests" -> // of all tables
          System.out.println(admin.getClusterMetrics().getLiveServerMetrics().values().stream().mapToLong(server -> server.getRequestCount()).sum());
      case "scan" -> { // a line for each cell: row, qualifier and value in base64
        Base64.Encoder base64 = Base64.getEncoder();
        StringBuilder out = new StringBuilder();
        try (Table table = connection.getTable(name); ResultScanner rows = table.getScanner(new Scan())) {
          for (Result row : rows) {
            for (Cell cell : row.rawCells()) {
              out.append(base64.encodeToString(CellUtil.cloneRow(cell))).append(',')
                  .append(base64.encodeToString(CellUtil.cloneQualifier(cell))).append(',')
                  .append(base64.encodeToString(CellUtil.cloneValue(cell))).append('\n');
            }
          }
        }
        System.out.print(out);
      }
      default -> throw new IllegalArgumentException("unknown command " + words[0]);
    }
  }
}
