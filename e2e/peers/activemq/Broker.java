import org.apache.activemq.broker.BrokerService;

/** Runs ActiveMQ with a connector for each argument. Its own launcher would need Spring. */
public class Broker {
  public static void main(String[] connectors) throws Exception {
    BrokerService broker = new BrokerService();
    broker.setPersistent(false);
    broker.setUseJmx(false);
    for (String connector : connectors) {
      broker.addConnector(connector);
    }
    broker.start();
    broker.waitUntilStopped();
  }
}
