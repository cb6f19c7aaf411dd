// Generated: SLUICE_ACCEPT=1 go test ./runtime/internal/adminserver -run Reference
// The JSON of the admin API, for tsc. In JSDoc: API.Status, API.Get['/api/v1/status'].

export as namespace API;

/** A request may leave out any field. */
export type Input<T> = T extends (infer E)[] ? Input<E>[] : T extends object ? { [K in keyof T]?: Input<T[K]> } : T;

/** The answer of each GET route. */
export interface Get {
  '/readyz': Readiness;
  '/api/v1/session': Session;
  '/api/v1/status': Status;
  '/api/v1/overview': Overview;
  '/api/v1/topologies': Deployed[] | null;
  '/api/v1/topology/history': Version[] | null;
  '/api/v1/topology/failures': TopologyFailures[] | null;
  '/api/v1/topology/list': TopologyList;
  '/api/v1/topology/definition': TopologySource;
  '/api/v1/topology/examples': File[] | null;
  '/api/v1/tap/components': TapComponents;
  '/api/v1/tap/events': TapPage;
  '/api/v1/actors': ActorNode;
  '/api/v1/actors/list': ActorPage;
  '/api/v1/actor': ActorNode;
  '/api/v1/dlq': DeadLetterQueues;
  '/api/v1/dlq/letters': DeadLetterPage;
  '/api/v1/dlq/letter': DeadLetter;
  '/api/v1/dlq/job': DeadLetterJob;
  '/api/v1/acl/check': ACLDecision;
  '/api/v1/cluster': ClusterStatus;
  '/api/v1/cluster/quorum': Quorum;
  '/api/v1/cluster/inventory': Inventory;
  '/api/v1/debug/settings': NodeSettings;
  '/api/v1/debug/definitions': Definition[] | null;
  '/api/v1/debug/log': RecentLog;
  '/api/v1/topics': TopicList;
  '/api/v1/topic': TopicDetail;
  '/api/v1/topic/configs': TopicConfig[] | null;
  '/api/v1/records': RecordPage;
  '/api/v1/record': Record;
  '/api/v1/schemas': SchemaSubjects;
  '/api/v1/schema': SchemaVersion;
  '/api/v1/groups': GroupList;
  '/api/v1/group': GroupDetail;
  '/api/v1/group/lag': LagHistory;
  '/api/v1/group/reset/preview': ResetPreview;
  '/api/v1/history': History;
  '/api/v1/component': ComponentView;
  '/api/v1/component/files': SourceFiles;
  '/api/v1/component/details': ComponentDetails;
  '/api/v1/table/merge': TableMerge;
  '/api/v1/users': UserList;
  '/api/v1/acls': ACLList;
  '/api/v1/audit': AuditPage;
  '/api/v1/audit/verify': AuditChain;
  '/api/v1/fleet': Fleet;
  '/api/v1/fleet/tokens': JoinToken[] | null;
  '/api/v1/chaos': ChaosStatus;
  '/api/v1/tier': TierStatus;
  '/api/v1/links': LinkStatus[] | null;
  '/api/v1/link': LinkStatus;
  '/api/v1/disks': DiskList;
  '/api/v1/cluster/balance/status': BalanceStatus;
}

/** The body and the answer of each POST route. */
export interface Post {
  '/api/v1/login': { request: Input<Credentials>; response: SessionToken };
  '/api/v1/logout': { request: Input<{ [key: string]: never }>; response: { [key: string]: never } };
  '/api/v1/plan': { request: Input<Definition>; response: Outcome };
  '/api/v1/deploy': { request: Input<Definition>; response: Outcome };
  '/api/v1/undeploy': { request: Input<Named>; response: { [key: string]: never } };
  '/api/v1/scale/sink': { request: Input<Sinks>; response: { [key: string]: never } };
  '/api/v1/topology/rollback': { request: Input<Back>; response: RolledBack };
  '/api/v1/topology/rollback/plan': { request: Input<Back>; response: RolledBack };
  '/api/v1/tap/open': { request: Input<TapRequest>; response: TapOpened };
  '/api/v1/tap/close': { request: Input<TapID>; response: { [key: string]: never } };
  '/api/v1/reload': { request: Input<Named>; response: Outcome };
  '/api/v1/actor/restart': { request: Input<Named>; response: { [key: string]: never } };
  '/api/v1/actor/kill': { request: Input<Named>; response: { [key: string]: never } };
  '/api/v1/dlq/edit': { request: Input<DeadLetterEdit>; response: DeadLetter };
  '/api/v1/dlq/redrive': { request: Input<DeadLetterRedrive>; response: DeadLetterJob };
  '/api/v1/dlq/purge': { request: Input<DeadLetterPurge>; response: DeadLetterJob };
  '/api/v1/dlq/cancel': { request: Input<DeadLetterCancel>; response: DeadLetterJob };
  '/api/v1/cluster/drain': { request: Input<DrainNode>; response: { [key: string]: never } };
  '/api/v1/cluster/move': { request: Input<Move[] | null>; response: { [key: string]: never } };
  '/api/v1/cluster/balance': { request: Input<Balancing>; response: Move[] | null };
  '/api/v1/cluster/throttle': { request: Input<Throttle>; response: { [key: string]: never } };
  '/api/v1/cluster/unfence': { request: Input<Unfence>; response: Generation };
  '/api/v1/scale/replicas': { request: Input<ScaleReplicas>; response: { [key: string]: never } };
  '/api/v1/topic/configs': { request: Input<AlterTopicConfigs>; response: { [key: string]: never } };
  '/api/v1/topic/create': { request: Input<NewTopic>; response: { [key: string]: never } };
  '/api/v1/topic/delete': { request: Input<DeleteTopic>; response: { [key: string]: never } };
  '/api/v1/scale/partitions': { request: Input<ScalePartitions>; response: { [key: string]: never } };
  '/api/v1/record/produce': { request: Input<NewRecord>; response: ProducedRecord };
  '/api/v1/group/reset': { request: Input<GroupReset>; response: { [key: string]: never } };
  '/api/v1/group/delete': { request: Input<Named>; response: { [key: string]: never } };
  '/api/v1/component/pause': { request: Input<PauseRequest>; response: { [key: string]: never } };
  '/api/v1/component/resume': { request: Input<ComponentPath>; response: { [key: string]: never } };
  '/api/v1/table/merge': { request: Input<TableColumn>; response: TableMerge };
  '/api/v1/user/create': { request: Input<NewUser>; response: { [key: string]: never } };
  '/api/v1/user/password': { request: Input<UserPassword>; response: { [key: string]: never } };
  '/api/v1/user/delete': { request: Input<Named>; response: { [key: string]: never } };
  '/api/v1/acl/create': { request: Input<ACL>; response: { [key: string]: never } };
  '/api/v1/acl/delete': { request: Input<ACL>; response: { [key: string]: never } };
  '/api/v1/fleet/remove': { request: Input<Named>; response: { [key: string]: never } };
  '/api/v1/fleet/token/create': { request: Input<JoinTokenRequest>; response: JoinToken };
  '/api/v1/fleet/token/expire': { request: Input<Named>; response: { [key: string]: never } };
  '/api/v1/fleet/token/revoke': { request: Input<Named>; response: { [key: string]: never } };
  '/api/v1/chaos/inject': { request: Input<ChaosFault>; response: ActiveFault };
  '/api/v1/chaos/heal': { request: Input<HealRequest>; response: HealResult };
  '/api/v1/tier/restore': { request: Input<TierRestore>; response: TierRestored };
  '/api/v1/tier/take-over': { request: Input<TierTakeOver>; response: TierTakenOver };
  '/api/v1/link/plan': { request: Input<LinkRequest>; response: LinkResult };
  '/api/v1/link/create': { request: Input<LinkRequest>; response: LinkResult };
  '/api/v1/link/update': { request: Input<LinkRequest>; response: LinkResult };
  '/api/v1/link/verify': { request: Input<LinkRequest>; response: LinkResult };
  '/api/v1/link/pause': { request: Input<LinkRequest>; response: LinkResult };
  '/api/v1/link/resume': { request: Input<LinkRequest>; response: LinkResult };
  '/api/v1/link/promote': { request: Input<LinkRequest>; response: LinkResult };
  '/api/v1/link/failover': { request: Input<LinkRequest>; response: LinkResult };
  '/api/v1/link/reverse': { request: Input<LinkRequest>; response: LinkResult };
  '/api/v1/link/rollback': { request: Input<LinkRequest>; response: LinkResult };
  '/api/v1/link/delete': { request: Input<LinkRequest>; response: LinkResult };
  '/api/v1/link/allow-standby': { request: Input<LinkRequest>; response: LinkResult };
  '/api/v1/link/import': { request: Input<LinkRequest>; response: LinkResult };
  '/api/v1/disk/drain': { request: Input<DrainDisk>; response: { [key: string]: never } };
  '/api/v1/disk/remove': { request: Input<RemoveDisk>; response: { [key: string]: never } };
  '/api/v1/disk/replace': { request: Input<ReplaceDisk>; response: { [key: string]: never } };
  '/api/v1/cluster/balance/plan': { request: Input<BalanceOptions>; response: BalancePlan };
  '/api/v1/cluster/balance/start': { request: Input<BalanceOptions>; response: BalanceStarted };
  '/api/v1/cluster/balance/cancel': { request: Input<{ [key: string]: never }>; response: BalanceStatus };
}

export type RunState = 'STARTING' | 'RUNNING' | 'BACKOFF' | 'FAILED' | 'STOPPING' | 'STOPPED' | 'DONE';

export interface Problem {
  /** What went wrong. Empty when `faults` say it all. */
  error: string;
  /** `not-found`, `unauthenticated`, `forbidden`, `no-chaos`, `bad-config`, `conflict`, `draining`, `starting` or `node-unreachable`; absent otherwise. */
  kind?: string;
  /** Everything found in an invalid definition. */
  faults?: Fault[];
}

export interface Readiness {
  /** False if any reason blocks. */
  ready: boolean;
  reasons: Reason[] | null;
  /** The state of every component. */
  parts: PartState[] | null;
  /** A restart would help, and `/livez` fails. */
  needsRestart?: boolean;
}

export interface Session {
  principal: string;
  /** `open`, `reader` or `admin` */
  role: string;
  /** whether the node takes a user and password */
  passwordLogin: boolean;
  /** whether it takes an OAuth token */
  tokenLogin: boolean;
  /** the node that answers; empty for the role `open`, like `version` */
  node: string;
  version: string;
  /** whether it was started with `--allow-chaos` */
  allowChaos: boolean;
}

export interface Credentials {
  /** a SCRAM or PLAIN user */
  user?: string;
  /** the user's password */
  password?: string;
  /** an OAuth token, instead of both */
  token?: string;
}

export interface SessionToken {
  /** to be sent as `Authorization: Session TOKEN` */
  session: string;
}

export interface Status {
  /** The node's name. */
  node: string;
  version: string;
  pid: number;
  /** The data directory. */
  dir: string;
  started: string;
  /** The node is stopping. */
  draining: boolean;
  /** What its start waits for. */
  waiting?: string;
  /** Why the cluster has fenced it. */
  fenced?: string;
  failed?: string;
  /** It was started with `--insecure-public`. */
  insecure: boolean;
  /** Listeners by name: `socket`, `http`, `kafka`, `cluster`, `flume`, `registry`. */
  addresses?: { [key: string]: string };
  store: StoreStatus;
  deployed: Deployed[] | null;
  agents: AgentStatus[] | null;
  /** The sum over all agents. */
  ledger: Ledger;
  /** Absent on a node without a broker. */
  kafka?: KafkaStatus;
  /** Absent on a node without an audit log. */
  audit?: AuditStatus;
  /** Those of this node that have a file. */
  deadLetterQueues?: DeadLetterQueue[];
  /** The events that removed agents and channels have left on its disk. */
  stranded?: string[];
  problems?: NodeProblem[];
  warnings?: Reason[];
}

export interface Overview {
  /** when the snapshot was taken */
  at: string;
  /** the node that gathered it */
  node: string;
  /** the cluster's id; absent on a node without a broker */
  cluster?: string;
  /** the name of the active controller; absent without one */
  controller?: string;
  totals: ClusterTotals;
  /** summed over the agents of all nodes that report */
  ledger: Ledger;
  /** errors first; 200 at most */
  failures: Failure[] | null;
  nodes: NodeState[] | null;
  agents: AgentState[] | null;
  /** by name; an internal topic only while a partition of it has no leader */
  topics: TopicState[] | null;
  groups: GroupState[] | null;
  /** between the components, topics and groups that are listed */
  edges: FlowEdge[] | null;
  /** partition reassignments in progress; 200 at most */
  moves: MoveState[] | null;
  fleet?: FleetTotals;
}

export interface Deployed {
  name: string;
  /** The paths it was read from. */
  files?: string[];
  /** `api`, `files` (on the node's command line) or `remote` (ZooKeeper or a web server). */
  origin?: string;
  agents: string[] | null;
  topics?: string[];
  since: string;
  /** Only for a topology deployed over the API. */
  version?: number;
  /** Where each agent runs. */
  nodes?: { [key: string]: Host[] | null };
  selectors?: { [key: string]: string };
  /** Why the latest version was rejected; the previous one still runs unless `down`. */
  reloadError?: string;
  /** When that was. */
  reloadFailed?: string;
  /** The cluster has the topology, and this node cannot run its share. */
  down?: boolean;
  notRunning?: string[];
}

export interface Definition {
  /** The topology's name; by default the `name` in the files, or else the first file's base name. */
  name: string;
  /** The texts, all YAML or all Flume properties. Later files override earlier ones. */
  files: File[] | null;
  /** Where they were read from; only for display. */
  paths?: string[];
  /** Run only this agent. */
  agent?: string;
  /** Drop invalid components and run the rest, as Flume does. */
  lenient?: boolean;
  /** Reproduce Flume's defects too. */
  compat?: boolean;
  /** Java system properties, for `${sys:key}`. */
  properties?: { [key: string]: string };
}

export interface Outcome {
  plan: Plan;
  /** Warnings and notes. */
  faults?: Fault[];
  /** for a topology with edge agents; their rollout goes on after the answer */
  hosts?: HostPlan;
}

export interface Named {
  /** The topology's name, or the actor's path. */
  name: string;
}

export interface Sinks {
  /** The agent's name. */
  agent: string;
  /** The sink's name. */
  sink: string;
  /** 0 goes back to what the definition says. */
  instances: number;
}

export interface Back {
  /** The topology's name. */
  name: string;
  /** The version to redeploy; 0 is the previous one. */
  version: number;
}

export interface RolledBack {
  version: number;
  at: string;
  /** The node that deployed it. */
  by?: string;
  author?: string;
  /** The version that it rolled back to. */
  back?: number;
  /** This entry is an undeploy. */
  gone?: boolean;
  agents?: string[];
  plan: Plan;
  notRestored?: string[];
  /** The least that interceptors and selectors had dropped in the replaced sources on nodes. */
  filtered?: number;
  rollout?: number;
}

export interface Version {
  version: number;
  at: string;
  /** The node that deployed it. */
  by?: string;
  author?: string;
  /** The version that it rolled back to. */
  back?: number;
  /** This entry is an undeploy. */
  gone?: boolean;
  agents?: string[];
}

export interface TopologyFailures {
  topology: string;
  /** at most 20: errors first, then the most widespread */
  failures: FailureGroup[] | null;
  /** further groups */
  omitted?: number;
}

export interface TopologyList {
  topologies: NodeTopology[] | null;
  /** Nodes that did not answer. */
  unreachable?: string[];
}

export interface TopologySource {
  definition: Definition;
  /** The text of each file with `***` for the secrets that can be recognised, line for line. For display, never for deployment. */
  masked: string[] | null;
  /** Absent unless the cluster stores the topology. */
  version?: number;
  /** For `ifRevision` of a deployment. */
  revision: string;
}

export interface File {
  /** Shown in messages. A name that ends in `.yaml` or `.yml` selects YAML. */
  name: string;
  /** The content. */
  text: string;
}

export interface TapComponents {
  /** Those of the answering node come first. */
  components: TapComponent[] | null;
  /** Nodes that did not answer. */
  unreachable?: string[];
}

export interface TapRequest {
  /** Such as `k1`, `a1.k1` or `a1/sink/k1`. */
  component: string;
  /** `in` or `out`; by default the first of the component's `sides`. */
  side?: string;
  /** A filter. */
  where?: string;
  /** How many events are shown a second at most: 1 to 1,000, by default 100. */
  rate?: number;
  /** The tap is done after this many events; 0 is never. */
  limit?: number;
}

export interface TapOpened {
  id: string;
  component: TapComponent;
  side: string;
}

export interface TapPage {
  events: TapEvent[] | null;
  cursor: number;
  counts: TapCounts;
  /** False while the component is not deployed on this node. The tap waits for it. */
  running: boolean;
  /** No more events will come: the limit is reached, or `error` says why. */
  done: boolean;
  error?: string;
  /** Why the latest of the `failed` events failed. */
  filterError?: string;
}

export interface TapID {
  /** As returned when the tap was opened. */
  id: string;
}

export interface ActorNode {
  /** The last part of `path`. */
  name: string;
  path: string;
  /** Such as `node`, `agent`, `source`, `channel` or `sink`. */
  kind: string;
  state: RunState;
  reason?: string;
  since: string;
  restarts: number;
  /** The last failure. */
  failure?: string;
  failedAt?: string;
  /** The stack trace of the last failure, if that was a Java exception or a panic. */
  stack?: string;
  /** When it restarts, in state `BACKOFF`. */
  retryAt?: string;
  /** Messages waiting. */
  mailbox: number;
  /** Messages processed. */
  messages: number;
  /** Time spent on them. */
  busySeconds: number;
  children?: ActorNode[];
  client?: ActorClient;
}

export interface ActorPage {
  node: string;
  allowChaos: boolean;
  /** all actors of the node together */
  sum: ActorRow;
  /** rows on all pages */
  total: number;
  offset: number;
  /** the paths that are unfolded */
  open: string[] | null;
  rows: ActorRow[] | null;
  /** the actor at `path`, without its children */
  selected?: ActorNode;
}

export interface DeadLetterQueues {
  queues: DeadLetterQueue[] | null;
  /** By node, why its queues are missing. */
  unreachable?: { [key: string]: string };
}

export interface DeadLetterPage {
  letters: DeadLetter[] | null;
  /** The `cursor` of the next page; absent on the last. */
  next?: string;
  scanned: number;
  /** Letters on which the filter failed, and which so do not match. */
  filterErrors: number;
  /** Why the first of them did. */
  filterError?: string;
}

export interface DeadLetter {
  id: string;
  /** When the event was set aside; absent for a damaged line. */
  time?: string;
  sink?: string;
  source?: string;
  interceptor?: string;
  code: string;
  reason: string;
  /** How often it was redriven and came back. */
  redrives: number;
  edited?: string;
  headers?: { [key: string]: string };
  /** The exact values of those `headers` that are not UTF-8. */
  binaryHeaders?: { [key: string]: string | null };
  body?: string;
  /** The size of the whole body. */
  bodyBytes: number;
  /** Set if the body has a schema id. */
  schema?: Decoding;
  /** That body as JSON. If it is cut, it ends in an ellipsis. */
  decoded?: string;
  /** The event has not passed its source's masking, so its headers, its body and a reason that may quote them are left out. */
  withheld?: boolean;
}

export interface DeadLetterEdit {
  /** The queue's name. */
  queue: string;
  /** The letter. */
  id: string;
  /** The new body; without it the body stays. */
  body?: string | null;
  /** Headers to add or replace. */
  setHeaders?: { [key: string]: string };
  /** Headers to remove. */
  removeHeaders?: string[];
}

export interface DeadLetterRedrive {
  /** The queue's name. */
  queue: string;
  /** Only these letters; at most 10,000. */
  ids?: string[];
  /** Only letters with this code. */
  code?: string;
  /** Only letters that match this filter. */
  where?: string;
  /** Must be true if there is no `ids`, `code` or `where`, and only then. */
  all?: boolean;
  /** Only count the letters. */
  dryRun?: boolean;
  /** Produce to this topic, with the caller's ACLs, instead of going back to the component. */
  topic?: string;
  /** Allows `topic` for a source that masks or does not run, and a redrive past masking that was removed or whose hashing has changed. */
  unredacted?: boolean;
  /** Letters per second; 0 is no limit. */
  rate?: number;
}

export interface DeadLetterJob {
  id: string;
  node: string;
  queue: string;
  /** `redrive` or `purge`. */
  action: string;
  target?: string;
  dryRun: boolean;
  /** `running`, `done`, `cancelled` or `failed`. */
  state: string;
  error?: string;
  /** A batch has waited for over 2 s, for room in a channel or for its delivery. */
  waiting: boolean;
  started: string;
  finished?: string;
  /** The letters in the queue when the job began. */
  total: number;
  scanned: number;
  /** The letters redriven or purged; in a dry run, those that would be. */
  done: number;
  /** Of those redriven, how many had failed again when the job ended. From a durable channel more can follow. */
  returned: number;
  /** Selected letters that cannot be redriven, and stay. Behind a topic channel, also those that failed again. */
  skipped: number;
  /** Why the first of them cannot. */
  skipReason?: string;
  /** Letters on which the filter failed, and which so do not match. */
  filterErrors: number;
  /** Of those done, how many were dropped: a lake had their records already, or they were copies of another letter. */
  duplicates?: number;
}

export interface DeadLetterPurge {
  /** The queue's name. */
  queue: string;
  /** Only these letters; at most 10,000. */
  ids?: string[];
  /** Only letters with this code. */
  code?: string;
  /** Only letters that match this filter. */
  where?: string;
  /** Must be true if there is no `ids`, `code` or `where`, and only then. */
  all?: boolean;
  /** Only count the letters. */
  dryRun?: boolean;
}

export interface DeadLetterCancel {
  /** The job. */
  id: string;
}

export interface ACLDecision {
  allowed: boolean;
  reason: string;
  acl?: ACL;
}

export interface ClusterStatus {
  id: string;
  /** The node that answers. */
  asked: string;
  /** Broker id of the active controller; -1 for none. */
  controller: number;
  /** Why there is no controller, if an operator must act. */
  headless?: string;
  /** An actor of the answering node's broker that failed too often and is no longer restarted. */
  failed?: string;
  /** The cluster version: the release that all nodes have reached. It never falls. */
  clusterVersion?: number;
  /** How much of the metadata log this node has applied. */
  epoch: number;
  nodes: ClusterNode[] | null;
  topics: number;
  partitions: number;
  /** Broker ids of `--bootstrap` nodes that have not joined yet. */
  missing?: string[];
  /** Partitions without a known leader. */
  leaderless: string[] | null;
  /** Under-replicated partitions. */
  behind: string[] | null;
  /** Reassignments in progress. */
  moves: Move[] | null;
  /** Partitions with only two replicas that are getting a third voter. */
  awaitThirdVoter?: string[];
  /** Partitions with only two replicas that cannot get a third voter now. They stop with either node. */
  noThirdVoter?: string[];
  /** Partitions that cannot move, or leave a node, as was ordered. */
  stuck?: StuckPartition[];
  catchingUp?: string[];
  /** The limit on reassignments for each node; absent without one. */
  throttleBytesPerSecond?: number;
  generation?: Generation;
  fence?: Fence;
  stopping?: boolean;
  noLease?: boolean;
  unconfirmed?: string[];
}

export interface Quorum {
  clusterId: string;
  listeners?: string;
  leader: number;
  leaderEpoch: number;
  highWatermark: number;
  members: QuorumMember[] | null;
}

export interface Inventory {
  /** the cluster's generations, the oldest first */
  lineage: Generation[] | null;
  /** set if the cluster must not act as the current one */
  fence?: Fence;
  /** by kind and name */
  items: InventoryItem[] | null;
}

export interface DrainNode {
  /** The node's name or broker id. */
  node: string;
  /** Also move its replicas and agents away, then remove it from the cluster. */
  remove?: boolean;
  /** Move agents before they have delivered what is on its disk. */
  abandon?: boolean;
  /** Cancel the drain. */
  off?: boolean;
}

export interface Move {
  /** The topic's name. */
  topic: string;
  /** The partition's index. */
  partition: number;
  /** Current replicas; ignored in a request. */
  from?: number[];
  /** Target replicas by broker id; `null` cancels a reassignment. */
  to: number[] | null;
}

export interface Balancing {
  /** Only list the reassignments. */
  dryRun?: boolean;
}

export interface Throttle {
  /** What each node may send to, and receive for, the replicas that reassignments add; 0 for no limit. */
  bytesPerSecond: number;
}

export interface Unfence {
  /** Gives up what only the newer copy of the cluster had. Without it the request is refused. */
  acceptLoss: boolean;
  /** Go on although the standby that has taken over runs, which is then fenced. */
  force?: boolean;
}

export interface Generation {
  id: string;
  number: number;
  cause: string;
  began?: string;
  branch?: string;
  caughtUp?: string;
  firstVersion?: number;
  takeover?: boolean;
}

export interface ScaleReplicas {
  /** The topic's name. */
  topic: string;
  /** 1 to 1000. */
  replicas: number;
}

export interface NodeSettings {
  /** Every setting with its origin. */
  settings: Origin[] | null;
  /** Static broker configs by their Kafka names, including those from a `server.properties`. */
  brokerConfigs: { [key: string]: string } | null;
  build: Build;
}

export interface RecentLog {
  /** Oldest first, in logfmt, each cut at 16 KiB. */
  lines: string[] | null;
  /** Older lines that are not kept. */
  dropped: number;
}

export interface TopicList {
  items: TopicState[] | null;
  total: number;
  /** Of the whole cluster. */
  totals: ClusterTotals;
  brokers: TopicBroker[] | null;
}

export interface TopicDetail {
  topic: TopicState;
  /** The topic's id. */
  uuid: string;
  /** It has `scale=ordered`, so it can also lose partitions. */
  ordered?: boolean;
  partitions: TopicPartition[] | null;
  groups: GroupState[] | null;
  brokers: TopicBroker[] | null;
}

export interface TopicConfig {
  name: string;
  value: string;
  /** Where the value is set: `topic`, `broker` or `default`. */
  source: string;
  /** The value without the topic's override. */
  default: string;
  doc: string;
  /** The only values allowed, or the only members of a list. */
  values?: string[];
  readOnly?: boolean;
  /** It is stored, and changes nothing. */
  noEffect?: boolean;
}

export interface AlterTopicConfigs {
  /** Its name. */
  topic: string;
  /** Configs to override. */
  set?: { [key: string]: string };
  /** Names of configs whose override is removed. */
  reset?: string[];
}

export interface NewTopic {
  /** Its name. */
  topic: string;
  /** By default the cluster's `num.partitions`. */
  partitions?: number;
  /** By default the cluster's `default.replication.factor`. */
  replicas?: number;
  /** Topic configs that override the defaults. */
  configs?: { [key: string]: string };
}

export interface DeleteTopic {
  /** Its name. */
  topic: string;
}

export interface ScalePartitions {
  /** Its name. */
  topic: string;
  /** How many it is to have in all. */
  partitions: number;
}

export interface RecordPage {
  /** In the order of the scan: oldest first only with `direction=newer`. */
  records: Record[] | null;
  /** The cursor at the older end of what was scanned. */
  older: string;
  /** The cursor at its newer end. A tail goes on from it. */
  newer: string;
  /** Offsets between the two cursors, without offset gaps. Transaction markers and compacted records have offsets too. */
  scanned: number;
  /** Offsets before `older`. */
  before: number;
  /** Offsets after `newer`. */
  after: number;
  /** Offsets between a tail's cursor and `older`, which it did not scan. */
  skipped?: number;
  /** Offsets after the cursor that were deleted before they were read. */
  expired?: number;
  /** Records left out because the filter or the decoder failed on them. */
  unreadable?: number;
  /** The first such failure. */
  problem?: string;
  /** Partitions that could not be read. The cursors keep their place. */
  unavailable?: UnavailablePartition[];
}

export interface Record {
  partition: number;
  offset: string;
  /** Milliseconds since 1970; -1 for none. */
  timestamp: number;
  /** Null for a record without a key. */
  key: RecordBytes | null;
  /** Null for a tombstone. */
  value: RecordBytes | null;
  headers?: RecordHeader[];
  /** How many headers are left out. */
  moreHeaders?: number;
  /** The codec of its batch. */
  compression?: string;
  transactional?: boolean;
}

export interface NewRecord {
  /** Its name. The topic must exist. */
  topic: string;
  /** By default the key's hash chooses, as in Kafka's clients. */
  partition?: number;
  /** Null if left out. */
  key?: NewRecordBytes;
  /** Null, a tombstone, if left out. */
  value?: NewRecordBytes;
  /** In their order; a key may repeat. */
  headers?: NewRecordHeader[];
}

export interface ProducedRecord {
  partition: number;
  offset: string;
}

export interface SchemaSubjects {
  /** False if the node has neither `--registry`, `--schema-registry` nor a topic `_schemas`. */
  hasRegistry: boolean;
  subjects: string[] | null;
}

export interface SchemaVersion {
  version: number;
  id: number;
  /** AVRO, PROTOBUF or JSON. */
  format: string;
  /** The schema, indented. */
  text: string;
  references?: Reference[];
  /** All of the subject. */
  versions: number[] | null;
  /** The level that applies to the subject. */
  compatibility: string;
}

export interface GroupList {
  items: GroupSummary[] | null;
  total: number;
  /** How many groups there are, whatever the filter. */
  all: number;
  /** Nodes that did not report. Their groups may be missing or out of date. */
  unreachable?: string[];
}

export interface GroupDetail {
  name: string;
  type: string;
  state: string;
  assignor?: string;
  coordinator: string;
  coordinatorId: number;
  topics: string[] | null;
  /** Records, summed over the partitions with a committed offset; -1 unless `unknown` is 0. */
  lag: number;
  /** The age of the oldest unread record. */
  lagSeconds: number;
  /** Partitions with a committed offset and no leader. */
  unknown: number;
  /** Partitions with records and no committed offset. */
  uncommitted: number;
  memberCount: number;
  partitionCount: number;
  partitions: GroupPartitionPage;
  members: GroupMemberPage;
  /** Why the answer may be incomplete or out of date. */
  warning?: string;
  stalled?: boolean;
  /** Why a streams group cannot work, and what to do. */
  notReady?: string;
}

export interface LagHistory {
  /** The node's time, in seconds since 1970. */
  now: number;
  intervalSeconds: number;
  windowSeconds: number;
  /** Oldest first. One is missing where the group had no coordinator, or a partition no leader. */
  samples: LagSample[] | null;
  /** Nodes whose samples are missing. */
  unreachable?: string[];
}

export interface ResetPreview {
  name: string;
  partitions: PreviewedOffset[] | null;
}

export interface GroupReset {
  /** The group. */
  name: string;
  /** Those of the preview, without `start` and `end`. */
  partitions: OffsetChange[] | null;
}

export interface History {
  /** seconds since the epoch */
  now: number;
  intervalSeconds: number;
  windowSeconds: number;
  /** oldest first; a node's restart loses its part */
  samples: HistorySample[] | null;
  /** nodes whose part is missing */
  unreachable?: string[];
}

export interface ComponentView {
  /** all instances merged, with the `id` `topology:NAME:PATH` */
  sum: ComponentInstance;
  /** the worst first */
  instances: ComponentInstance[] | null;
  /** nodes that do not answer, and offline hosts with this topology; instances there are missing */
  unreachable?: string[];
}

export interface SourceFiles {
  /** all files, also those that are not listed */
  count: number;
  unreadBytes: number;
  /** the most unread first */
  files?: FileProgress[];
  emptyGroups?: string[];
  /** false if the source reads no files, or is not running */
  listed: boolean;
}

export interface ComponentDetails {
  /** file and line */
  definedAt: string;
  settings: ComponentSetting[] | null;
  /** its last 100 lines within the last 1 MiB of the node's log, oldest first */
  log: string[] | null;
}

export interface PauseRequest {
  /** such as `agent/a1/sink/k1` */
  path: string;
  /** pause even if a source could drop events once the channel is full */
  acceptLoss?: boolean;
}

export interface ComponentPath {
  /** such as `agent/a1/sink/k1` */
  path: string;
}

export interface TableColumn {
  /** The agent's name. */
  agent: string;
  /** The name of an `iceberg` sink, or of an `hdfs` sink that keeps Parquet tables. */
  sink: string;
  /** The column or one of its second columns, with dots within a struct. */
  column: string;
}

export interface TableMerge {
  id: string;
  column: string;
  /** `waiting` for the sink to end its batch, `running`, `done` or `failed`. */
  state: string;
  error?: string;
  /** Of the files to rewrite, once that is known. */
  bytes: number;
  bytesDone: number;
  /** How many were rewritten, once it is done. 0 means that there was nothing to merge. */
  files: number;
  /** How many moved into the column, once it is done. */
  values: number;
  started: string;
  finished?: string;
}

export interface UserList {
  items: User[] | null;
  total: number;
  /** Whether the node has users. */
  loginRequired: boolean;
}

export interface NewUser {
  /** Without `User:`; 1 to 256 bytes. */
  name: string;
  /** One line of 1 to 1,024 bytes. */
  password: string;
  /** `SCRAM-SHA-256`, `SCRAM-SHA-512`, or by default both. */
  mechanisms?: string[];
}

export interface UserPassword {
  /** Without `User:`; 1 to 256 bytes. */
  name: string;
  /** One line of 1 to 1,024 bytes. */
  password: string;
}

export interface ACLList {
  items: ACL[] | null;
  total: number;
  /** False if the node checks no ACLs. */
  authorizer: boolean;
  resourceTypes: ResourceType[] | null;
}

export interface ACL {
  /** `TOPIC`, `GROUP`, `CLUSTER` or `TRANSACTIONAL_ID`. */
  type: string;
  /** The resource's name or prefix, `*` for all, or `kafka-cluster`. */
  name: string;
  /** `LITERAL` or `PREFIXED`. */
  pattern: string;
  /** Such as `User:alice`, or `User:*`. */
  principal: string;
  /** An IP address, a network, or `*`. */
  host: string;
  /** Such as `READ`, `DESCRIBE_CONFIGS` or `ALL`. */
  operation: string;
  /** `ALLOW` or `DENY`. */
  permission: string;
}

export interface AuditPage {
  node: string;
  /** All nodes, for `?node=`. */
  nodes: string[] | null;
  /** `file`, or `stderr` or `off`, with which there are no lines. */
  output: string;
  lines: AuditLine[] | null;
  /** The cursor for older lines. */
  next?: string;
}

export interface AuditChain {
  files: number;
  firstSeq: number;
  lastSeq: number;
  hash: string;
  gaps: number;
  intact: boolean;
  /** The first line that is wrong, and how. */
  problem?: string;
}

export interface Fleet {
  totals: FleetTotals;
  /** the worst first, then by name */
  hosts: FleetHost[] | null;
  rollouts: FleetRollout[] | null;
  ledger: Ledger;
  /** hosts that were removed or replaced; `ledger` and `topics` include them, unless the query chooses hosts */
  removed?: RemovedHosts;
  /** records that each topic has acknowledged to these hosts */
  topics?: { [key: string]: number };
  /** nodes that did not answer */
  unreachable?: string[];
  /** hosts that were turned away within the last minute, and may belong to the fleet */
  refused?: RefusedHost[];
}

export interface JoinToken {
  /** a duration; the default is 24h, and 0 never expires */
  ttl?: string;
  /** how many hosts can join with it; 0 is any number */
  maxHosts?: number;
  /** if there are any, all that its hosts may have; the value `*` lets a host choose */
  labels?: { [key: string]: string };
  /** who its hosts are to ACLs; the default is `User:host-NAME` */
  principal?: string;
  /** its hosts deliver all their events when they stop, and are removed after 15 minutes without a report */
  ephemeral?: boolean;
  id: string;
  /** `valid`, `expired`, `used up` or `revoked` */
  state: string;
  author: string;
  created: string;
  expires?: string;
  hosts: number;
  /** the secret text; only when it is created */
  token?: string;
}

export interface JoinTokenRequest {
  /** a duration; the default is 24h, and 0 never expires */
  ttl?: string;
  /** how many hosts can join with it; 0 is any number */
  maxHosts?: number;
  /** if there are any, all that its hosts may have; the value `*` lets a host choose */
  labels?: { [key: string]: string };
  /** who its hosts are to ACLs; the default is `User:host-NAME` */
  principal?: string;
  /** its hosts deliver all their events when they stop, and are removed after 15 minutes without a report */
  ephemeral?: boolean;
}

export interface ChaosStatus {
  faults: ActiveFault[] | null;
  unreachable?: string[];
}

export interface ChaosFault {
  /** `kill-actor`, `pause-actor`, `kill-node`, `pause-node`, `partition`, `delay`, `drop`, `slow-disk`, `stall-disk`, `fill-disk`, `corrupt-record`, `fail-sink` or `shift-clock` */
  kind: string;
  /** how long it lasts, from `10ms` to `1h`; `10s` by default. `corrupt-record` has none */
  for?: string;
  /** names or ids of the nodes to disturb; the default depends on the kind */
  nodes?: string[];
  /** the actor's whole path, for `kill-actor`, `pause-actor` and `fail-sink` */
  actor?: string;
  /** the sides of a `partition`; a single group is cut off from all other nodes */
  groups?: (string[] | null)[];
  /** a `partition` loses only what the first group sends */
  oneWay?: boolean;
  /** `delay` and `drop` act only on the messages of these nodes */
  from?: string[];
  /** for `delay` and `slow-disk`: at most `10s`, `200ms` by default */
  delay?: string;
  /** `slow-disk` and `stall-disk` act only on the data disk with this directory */
  disk?: string;
  /** the most that `delay` adds at random, up to `10s` */
  jitter?: string;
  /** the share of messages lost by `drop` (10 by default), or of deliveries failed by `fail-sink` (100) */
  percent?: number;
  /** what `shift-clock` adds to the wall clock; it may be negative */
  offset?: string;
  /** the record whose batch `corrupt-record` damages */
  record?: ChaosRecord;
  /** `corrupt-record` may destroy the last intact copy */
  acceptLoss?: boolean;
}

export interface ActiveFault {
  id: string;
  fault: ChaosFault;
  summary: string;
  /** where it is in effect */
  nodes: string[] | null;
  started: string;
  secondsLeft: number;
  /** by node, the Unix socket that ends a `kill-node` or `pause-node` early */
  wakeSockets?: { [key: string]: string };
}

export interface HealRequest {
  /** the fault; without it, all */
  id?: string;
}

export interface HealResult {
  healed: ActiveFault[] | null;
  /** killed or paused nodes that could not be reached; they come back when the time is up */
  remaining?: ActiveFault[];
  /** further nodes that did not answer */
  unreachable?: string[];
}

export interface TierStatus {
  requests: number;
  errors: number;
  uploadedBytes: number;
  downloadedBytes: number;
  cachedBytes: number;
  mergedObjects: number;
  lagSeconds: number;
  failing: number;
  unreadable: boolean;
  warnings?: string[];
  restorePoint?: string;
  restorePointAgeSeconds?: number;
  backup?: boolean;
  restorePointLacks?: string;
  restoreStep?: string;
  restoreDone?: number;
  restoreTotal?: number;
}

export interface TierRestore {
  /** The directory in the tier of the cluster to restore; needed only if there are several. */
  source?: string;
  /** Only report what the tier has. */
  dryRun?: boolean;
  /** Leave no offset gap; refused if records are known not to have been uploaded. */
  keepOffsets?: boolean;
  /** How many offsets each partition skips; by default its peak rate decides. */
  offsetGap?: number;
  /** Restore only these topics, by name or id, into the running cluster; also deleted ones. */
  topics?: string[];
  /** Delete the cluster's topics that have the name of a restored one, with their records. */
  replaceExisting?: boolean;
  /** Make a copy that runs no topologies and changes nothing outside its disks. */
  rehearse?: boolean;
  /** Keep the cluster's own topic where it and the tier each have records that the other lacks. */
  acceptLoss?: boolean;
}

export interface TierRestored {
  source: string;
  cluster: string;
  changed: string;
  point?: string;
  /** When the source was stopped cleanly, if the tier proves that and shows no later run. */
  stopped?: string;
  complete: boolean;
  rehearsal: boolean;
  generation?: number;
  finished?: string;
  repeated?: boolean;
  partitions: RestoredPartition[] | null;
  items?: { [key: string]: number };
  empty?: string[];
  existing?: string[];
  groups?: string[];
  lost?: string[];
  unknown?: string[];
  notes?: string[];
}

export interface TierTakeOver {
  /** Make the change; without it the answer only says what it would delete. */
  confirm?: boolean;
  /** Go on although the tier has something newer than the cluster, or is lost. */
  acceptLoss?: boolean;
  /** Go on although another copy of the cluster runs, which is then fenced. */
  force?: boolean;
}

export interface TierTakenOver {
  sources: string[] | null;
  unused?: string[];
  anew?: boolean;
}

export interface LinkStatus {
  /** the source's bootstrap servers */
  from?: string;
  /** regular expressions that match whole topic names; none: all. They also narrow verify, promote, failover and rollback */
  topics?: string[];
  /** the same for topics to leave out */
  exclude?: string[];
  /** the same for the groups whose offsets are copied */
  groups?: string[];
  /** any of `acls`, `quotas` and `groups` */
  skip?: string[];
  /** bytes a second for each node; 0: no limit */
  throttle?: number;
  /** go on when the source has deleted records before they were copied */
  skipGaps?: boolean;
  /** also copy users and topologies */
  standby?: boolean;
  name: string;
  /** `mirroring`, `paused`, `rehearsing`, `stopping`, `promoted`, `reversing` or `rolled-back` */
  state: string;
  /** the number of its topics */
  mirrors: number;
  /** offsets that are not copied yet; -1: unknown */
  lag: number;
  /** when all group offsets were last copied */
  synced?: string;
  point?: string;
  problems?: string[];
  notes?: string[];
  partitions?: LinkPartition[];
  /** the number of the release that the source runs; absent until the link has reached it, and for a Kafka cluster */
  sourceRelease?: number;
  /** offsets of the topics promoted with `copyBack` that the source lacks; -1: unknown */
  copyBackLag?: number;
  /** when their group offsets were last copied to the source */
  copyBackSynced?: string;
}

export interface LinkRequest {
  /** the source's bootstrap servers */
  from?: string;
  /** regular expressions that match whole topic names; none: all. They also narrow verify, promote, failover and rollback */
  topics?: string[];
  /** the same for topics to leave out */
  exclude?: string[];
  /** the same for the groups whose offsets are copied */
  groups?: string[];
  /** any of `acls`, `quotas` and `groups` */
  skip?: string[];
  /** bytes a second for each node; 0: no limit */
  throttle?: number;
  /** go on when the source has deleted records before they were copied */
  skipGaps?: boolean;
  /** also copy users and topologies */
  standby?: boolean;
  /** the link */
  name: string;
  /** Kafka client properties for the source; no answer and no audit line has them */
  config?: { [key: string]: string };
  /** promote and rollback: do not wait for groups that still consume */
  allowActiveGroups?: boolean;
  /** promote and rollback: make the checks, and change nothing */
  dryRun?: boolean;
  /** promote: keep copying the topics' new records and group offsets to the source; false stops that */
  copyBack?: boolean;
  /** delete: also delete the read-only topics */
  deleteTopics?: boolean;
  /** With resume, follow a source that is older than the standby. */
  acceptSource?: boolean;
  /** failover and reverse: stop the writes of a primary that runs; rollback: accept expired records and late writes, and rewind groups at the source */
  force?: boolean;
  /** failover: leave the primary alone, and discard all writes at the next resume or failover */
  rehearse?: boolean;
  /** With failover, how many offsets each partition skips; by default its peak rate decides. */
  offsetGap?: number;
  /** allow-standby: take the permission back */
  revoke?: boolean;
  /** import: the step */
  import?: LinkImport;
  /** of an earlier result: go on waiting for that operation */
  job?: string;
}

export interface LinkResult {
  /** set if the operation still runs after 5 s. Send it with `name` to the same route within 20 s, or the operation is cancelled */
  job?: string;
  progress?: string;
  /** why nothing was done yet; send the request again */
  waiting?: string[];
  summary?: string;
  /** what failed or cannot be copied, up to 100 */
  problems?: string[];
  notes?: string[];
  partitions?: LinkPartition[];
  plan?: LinkPlan;
  point?: string;
  generation?: number;
  lost?: string[];
  mayRepeat?: string[];
  unknown?: string[];
}

export interface DiskList {
  disks: Disk[] | null;
  /** By node, why its disks are missing. */
  unanswered?: { [key: string]: string };
}

export interface DrainDisk {
  /** The absolute path, as the list has it. */
  dir: string;
  /** End the drain, and use the disk again. */
  undo?: boolean;
}

export interface RemoveDisk {
  /** The absolute path, as the list has it. */
  dir: string;
}

export interface ReplaceDisk {
  /** The absolute path, as the list has it. */
  dir: string;
}

export interface BalanceOptions {
  /** How far two nodes may differ, relative to the average: 1 to 100; 10 if absent. */
  tolerancePercent?: number;
  /** How many partitions are copied at a time: 1 to 100; 5 if absent. */
  maxMoves?: number;
  /** For each node, in place of the cluster's throttle; 0 is no limit. */
  throttleBytesPerSecond?: number;
}

export interface BalancePlan {
  nodes: NodePlan[] | null;
  moves: PlannedMove[] | null;
  /** Moves between the disks of a node. They are planned again after `moves`. */
  diskMoves?: DiskMove[];
  copyBytes: number;
  tolerancePercent: number;
  warnings?: string[];
  /** The lack of space that keeps the moves from being enough. */
  obstacle?: string;
}

export interface BalanceStarted {
  /** Absent if a balance was running already. */
  plan?: BalancePlan;
  status: BalanceStatus;
}

export interface BalanceStatus {
  number: number;
  /** `none`, `running`, `done`, `incomplete` or `cancelled`. */
  state: string;
  started?: string;
  options: BalanceOptions;
  /** Why it waits, or has not finished. */
  reason?: string;
  warnings?: string[];
  moved: number;
  planned: number;
  copiedBytes: number;
  plannedBytes: number;
  /** Its own throttle, or else the cluster's. */
  throttleBytesPerSecond?: number;
  copying?: PlannedMove[];
}

export interface Fault {
  /** Such as `SL0125`; see error codes. */
  code: string;
  /** `error`, `warning` or `note`. */
  severity: string;
  agent?: string;
  file?: string;
  line?: number;
  /** In bytes, from 1. */
  column?: number;
  endColumn?: number;
  message: string;
  /** What to do. */
  hint?: string;
  /** What Flume would have done. */
  flume?: string;
  /** Other places that are involved. */
  related?: Related[];
}

export interface Reason {
  /** Such as `store`, `topology/shop` or `agent/a1/sink/k1`. */
  part: string;
  state: RunState;
  reason: string;
  since?: string;
  /** Whether it makes the node not ready. */
  blocks: boolean;
  unhealthy?: boolean;
}

export interface PartState {
  part: string;
  state: RunState;
}

export interface StoreStatus {
  writable: boolean;
  /** Why it is not writable. */
  reason?: string;
  /** Ranges that were acknowledged under an interval flush policy and may have been lost in a crash. */
  inDoubt?: string[];
  freeBytes?: number;
  badger: Badger;
  packing?: Packing;
  /** The id of the key that the data directory is encrypted with; absent if it is not encrypted. */
  encryptionKey?: string;
}

export interface AgentStatus {
  name: string;
  /** The topology it belongs to. */
  topology: string;
  state: RunState;
  started: string;
  sources: SourceStatus[] | null;
  channels: ChannelStatus[] | null;
  sinks: SinkStatus[] | null;
  ledger: Ledger;
  /** Events that removed channels are still delivering. */
  draining?: number;
}

export interface Ledger {
  received: number;
  /** Extra copies for further channels. */
  copied: number;
  /** Held from an earlier run, or taken over from other instances. */
  carried: number;
  delivered: number;
  /** In a channel, or on the way to one. */
  held: number;
  /** By a configured rule. */
  dropped: number;
  deadLettered: number;
  /** Events in minus events out; anything but 0 means loss or a bug. */
  unaccounted: number;
}

export interface KafkaStatus {
  /** Cluster id. */
  cluster: string;
  /** Broker id. */
  broker: number;
  address?: string;
  connections: number;
  /** Partitions of this node that have no leader yet. */
  starting: number;
  /** `starting` has been 0 at some time since the start. */
  led: boolean;
  topics: TopicStatus[] | null;
  missing_acls?: Reason[];
  /** The streams groups that the node coordinates, and that have not been ready for 15 s. */
  unreadyGroups?: UnreadyGroup[];
}

export interface AuditStatus {
  written: number;
  summarized: number;
  lost: number;
  failure?: string;
}

export interface DeadLetterQueue {
  node: string;
  /** `AGENT/SINK` or `AGENT/SOURCE.source`. */
  name: string;
  agent: string;
  component: string;
  /** `source` or `sink`. */
  category: string;
  letters: number;
  bytes: number;
  /** 0 is no limit, as for a component that has not run since the node started. */
  maxBytes: number;
  full: boolean;
  /** Whether `deadLetter.whenFull` is `discard`. */
  discards: boolean;
  modified?: string;
  /** Why the file cannot be read. */
  error?: string;
  /** Since the node started, like `purged` and `discarded`. */
  redriven: number;
  purged: number;
  discarded: number;
  /** The latest redrive or purge. */
  job?: DeadLetterJob;
}

export interface NodeProblem {
  cause: string;
  text: string;
  blocks: boolean;
  actor?: string;
  subject?: string;
  /** A broker's stalled work that no client or replica waits for, such as compaction. */
  background?: boolean;
  /** A restart of the node would help. */
  needsRestart?: boolean;
}

export interface ClusterTotals {
  /** without internal ones, like `partitions`, `bytes` and `writeRate` */
  topics: number;
  partitions: number;
  /** partitions without a leader */
  offline: number;
  underReplicated: number;
  groups: number;
  moves: number;
  failures: number;
  bytes: number;
  lag: number;
  /** events into all sources */
  receiveRate: number;
  /** events out of all sinks */
  deliverRate: number;
  /** records into all topics */
  writeRate: number;
  /** records that all groups commit */
  readRate: number;
  /** `bytes` leaves out a partition that no leader has reported */
  sizeUnknown?: boolean;
  /** `lag` may be too low: a partition that a group reads, or one of `__consumer_offsets`, has no leader */
  lagUnknown?: boolean;
}

export interface Failure {
  /** `ok`, `warning` or `error` */
  health: string;
  /** why it is not `ok` */
  reason?: string;
  /** the `id` of a node, agent or component, or `cluster` */
  subject: string;
  node?: string;
  /** what fails on that node, such as `agent/a1/sink/k1` or `store` */
  path?: string;
  since?: string;
  /** of an agent or component */
  topology?: string;
  /** with `merge`: on how many more nodes it fails */
  others?: number;
}

export interface NodeState {
  /** `ok`, `warning` or `error` */
  health: string;
  /** why it is not `ok` */
  reason?: string;
  /** `node:NAME` */
  id: string;
  name: string;
  /** its broker id */
  number: number;
  /** `alive`, `draining` or `fenced` */
  state: string;
  /** whether the node that gathers has contact with it */
  up: boolean;
  /** whether it has sent its figures; otherwise the fields from `version` on are empty */
  reporting: boolean;
  controller: boolean;
  controllerOnly?: boolean;
  leaving?: boolean;
  kafka?: string;
  rack?: string;
  leaders: number;
  /** including those that are being copied to it */
  replicas: number;
  version?: string;
  started?: string;
  allowChaos: boolean;
  agents: number;
  connections: number;
  /** the address of its `--fleet` port for `--join` */
  fleet?: string;
  /** bytes on all its disks, like `diskTotal` and `replicaBytes` */
  diskFree: number;
  diskTotal: number;
  replicaBytes: number;
  /** records written to the partitions that it leads */
  rate: number;
  byteRate: number;
}

export interface AgentState {
  /** `ok`, `warning` or `error` */
  health: string;
  /** why it is not `ok` */
  reason?: string;
  /** `NODE:agent/NAME` */
  id: string;
  name: string;
  node: string;
  topology: string;
  state: RunState;
  ledger: Ledger;
  components: ComponentState[] | null;
  /** for an edge agent, which is summed over so many hosts, connected or not, and has no `node` */
  hosts?: number;
  failingHosts?: number;
  /** the worst of them */
  sampleHost?: string;
  /** the edge hosts that run it, or with `merge` the nodes, of which `node` is then the worst */
  instances?: number;
}

export interface TopicState {
  /** `ok`, `warning` or `error` */
  health: string;
  /** why it is not `ok` */
  reason?: string;
  tieredBytes?: number;
  uploadLagBytes?: number;
  /** `topic:NAME` */
  id: string;
  name: string;
  internal?: boolean;
  partitions: number;
  replicas: number;
  /** partitions without a leader */
  offline: number;
  underReplicated: number;
  /** from the start to the end offsets, so compacted records and transaction markers count */
  records: number;
  /** on the leaders' disks */
  bytes: number;
  rate: number;
  byteRate: number;
  /** that subscribe or have committed */
  groups: number;
  /** the broker ids for the first 32 partitions; -1: none */
  leaders: number[] | null;
  /** `records` and `bytes` leave out a partition that no leader has reported */
  sizeUnknown?: boolean;
}

export interface GroupState {
  /** `ok`, `warning` or `error` */
  health: string;
  /** why it is not `ok` */
  reason?: string;
  /** `group:NAME` */
  id: string;
  name: string;
  /** `classic`, `consumer` or `share` */
  type: string;
  protocol: string;
  state: string;
  coordinator: string;
  members: number;
  topics: string[] | null;
  /** records, over the partitions with a committed offset */
  lag: number;
  /** the age of the oldest unread record. About 100 partitions are looked up each second; until then it is estimated from their rate */
  lagSeconds: number;
  /** at which the committed offsets advance */
  rate: number;
  /** it has lag and no members, and does not commit */
  stalled?: boolean;
  /** a partition has no leader, so `lag` and `lagSeconds` may be too low */
  lagUnknown?: boolean;
}

export interface FlowEdge {
  /** the `id` of a component, topic or group, like `to` */
  from: string;
  to: string;
  rate: number;
  /** whose records pass; absent inside an agent */
  topic?: string;
  /** of the group in that topic */
  lag?: number;
}

export interface MoveState {
  topic: string;
  partition: number;
  from: number[] | null;
  to: number[] | null;
  bytes: number;
  /** 0 to 1: the share of the offsets that the slowest new replica has */
  progress: number;
}

export interface FleetTotals {
  hosts: number;
  connected: number;
  silent: number;
  /** of the connected ones */
  failing: number;
  stopped: number;
  left: number;
}

export interface Host {
  /** Broker id. */
  node: number;
  name?: string;
  /** Of the node: `alive`, `draining`, `fenced` or `gone`. */
  state: string;
  /** Grows with every move of the agent. */
  epoch: number;
  /** The broker id of the node that has yet to stop the agent. */
  waits?: number;
}

export interface Plan {
  /** The number of components with this action; likewise the next four. */
  start: number;
  restart: number;
  /** Changed without a restart. */
  adjust: number;
  stop: number;
  keep: number;
  changes: Change[] | null;
  edits?: Edit[];
}

export interface HostPlan {
  start?: string[];
  change?: string[];
  stop?: string[];
  unchanged: number;
  /** of the rollout that a deployment has started */
  version?: number;
  /** in a plan, how many hosts have tried to load the topology */
  checked?: number;
  problems?: PlanProblem[];
}

export interface FailureGroup {
  /** `ok`, `warning` or `error` */
  health: string;
  /** why it is not `ok` */
  reason?: string;
  path: string;
  /** nodes and hosts whose reasons differ only in numbers, file names and their own name */
  count: number;
  /** the first five; the reason is that of the first */
  on: string[] | null;
}

export interface NodeTopology {
  name: string;
  /** The paths it was read from. */
  files?: string[];
  /** `api`, `files` (on the node's command line) or `remote` (ZooKeeper or a web server). */
  origin?: string;
  agents: string[] | null;
  topics?: string[];
  since: string;
  /** Only for a topology deployed over the API. */
  version?: number;
  /** Where each agent runs. */
  nodes?: { [key: string]: Host[] | null };
  selectors?: { [key: string]: string };
  /** Why the latest version was rejected; the previous one still runs unless `down`. */
  reloadError?: string;
  /** When that was. */
  reloadFailed?: string;
  /** The cluster has the topology, and this node cannot run its share. */
  down?: boolean;
  notRunning?: string[];
  node: string;
}

export interface TapComponent {
  node: string;
  agent: string;
  category: string;
  name: string;
  /** Where it can be tapped. The first is the default. */
  sides: string[] | null;
}

export interface TapEvent {
  seq: number;
  /** When it passed the tap. */
  time: string;
  headers: { [key: string]: string } | null;
  /** Its first 16 KiB, if they are UTF-8. */
  body: string;
  /** Its first 16 KiB otherwise. */
  bodyBase64?: string;
  /** Of the whole body, in bytes. */
  size: number;
  /** The body is cut, or headers are left out. */
  truncated?: boolean;
  /** Set if the body has a schema id. Unless it has an error, `body` and `size` are of its JSON. */
  schema?: Decoding;
}

export interface TapCounts {
  /** Events since the tap was opened: the sum of the other counts. */
  seen: number;
  shown: number;
  /** Not in the sample, so not looked at. */
  unexamined: number;
  /** The filter was false. */
  unmatched: number;
  /** The filter could not be evaluated. */
  failed: number;
  /** Matched, but above the rate or while the client was behind. */
  dropped: number;
}

export interface ActorClient {
  id: string;
  peer: string;
  topics?: string[];
  moreTopics?: boolean;
  requests: number;
  records: number;
  bytes: number;
  requestsPerSecond: number;
  recordsPerSecond: number;
  bytesPerSecond: number;
}

export interface ActorRow {
  path: string;
  name: string;
  depth: number;
  /** absent for a folder, such as a topic's partitions */
  kind?: string;
  state?: RunState;
  reason?: string;
  /** how many actors it holds; in the tree its numbers include theirs */
  below: number;
  /** actors in `BACKOFF` or `FAILED` */
  failing: number;
  mailbox: number;
  messages: number;
  busySeconds: number;
  restarts: number;
  /** the latest, such as a panic */
  failure?: string;
  failedAt?: string;
}

export interface Decoding {
  /** The schema id or GUID that the bytes have. */
  id: string;
  /** Why they are not decoded. */
  error?: string;
  /** The error is an outage of the registry. */
  unavailable?: boolean;
}

export interface DeadLetterSelection {
  /** The queue's name. */
  queue: string;
  /** Only these letters; at most 10,000. */
  ids?: string[];
  /** Only letters with this code. */
  code?: string;
  /** Only letters that match this filter. */
  where?: string;
}

export interface ClusterNode {
  /** Broker id. */
  number: number;
  name: string;
  /** Its advertised address. */
  kafka: string;
  rack?: string;
  /** `alive`, `draining`, `fenced` or `gone`. */
  state: string;
  /** The number of the release that it ran when the answering node last heard it; absent if that node has not heard it since its own start. */
  release?: number;
  /** The answering node is in contact with it. */
  reached: boolean;
  /** It is being removed. */
  leaving?: boolean;
  /** Partitions that it leads. */
  leaders: number;
  replicas: number;
  agents: number;
  /** Agents with events on its disk; they leave it last. */
  pinned?: PinnedAgent[];
  /** Present while it refuses records for lack of space. */
  diskFull?: FullDisk;
  problems?: NodeProblem[];
  warnings?: string[];
  /** It serves no clients and holds no replicas. */
  controllerOnly?: boolean;
  /** It is drained and has restarted, and leads because another drain has nowhere else to go. */
  fallback?: boolean;
  untilRestart?: boolean;
}

export interface StuckPartition {
  /** The topic's name. */
  topic: string;
  /** The partition's index. */
  partition: number;
  /** Broker ids of its current and target replicas. */
  nodes: number[] | null;
  /** The cause and the next step. */
  reason: string;
}

export interface Fence {
  kind?: string;
  by?: string;
  why?: string;
  successor?: string;
}

export interface QuorumMember {
  id: number;
  voter: boolean;
  logEndOffset: number;
  lastFetchMs: number;
  lastCaughtUpMs: number;
}

export interface InventoryItem {
  kind: string;
  /** for a `topic-config` the topic and the key; for `group-offsets` the group and the topic */
  name: string;
  /** the same in two clusters if the value is */
  digest: string;
}

export interface Origin {
  name: string;
  value: string;
  /** `default`, `flag`, a variable's name, or a file. */
  from: string;
}

export interface Build {
  version: string;
  go: string;
  platform: string;
  cpus: number;
  revision?: string;
  /** The version of each Go module in the binary. */
  modules: { [key: string]: string } | null;
}

export interface TopicStatePage {
  items: TopicState[] | null;
  total: number;
}

export interface TopicBroker {
  number: number;
  name: string;
  /** The HOST:PORT that its first Kafka listener advertises. */
  address?: string;
}

export interface TopicPartition {
  tieredBytes?: number;
  uploadLagBytes?: number;
  index: number;
  /** Broker id; -1 for none. */
  leader: number;
  leaderEpoch: number;
  replicas: number[] | null;
  inSync: number[] | null;
  /** Its replicas after the move that is under way. */
  target?: number[];
  /** The last of `replicas` is a third voter, which the replication factor does not count. */
  thirdVoter?: boolean;
  /** The log start offset. Without a leader the last one known, or -1. */
  start: string;
  /** The high watermark, likewise. */
  end: string;
  /** On the leader's disk. */
  bytes: number;
  /** Records written per second. */
  rate: number;
}

export interface UnavailablePartition {
  partition: number;
  reason: string;
}

export interface RecordBytes {
  /** The bytes, if they are UTF-8 text. */
  text?: string;
  /** The bytes, if they are not. */
  base64?: string;
  /** Of the whole, in bytes. */
  size: number;
  /** Only the beginning is here. */
  truncated?: boolean;
  /** Set if the bytes have a schema id. Unless it has an error, the other fields describe their JSON. */
  schema?: Decoding;
}

export interface RecordHeader {
  key: string;
  value: RecordBytes | null;
}

export interface NewRecordBytes {
  /** The bytes, as UTF-8 text. */
  text?: string;
  /** The bytes, in place of `text`. */
  base64?: string;
  /** Encodes `text`, which is JSON, with the latest schema of this subject. */
  subject?: string;
  /** With `subject`, the Protobuf message; by default the schema's first. */
  message?: string;
}

export interface NewRecordHeader {
  /** Its name. */
  key: string;
  /** Null if left out. */
  value?: NewRecordBytes;
}

export interface Reference {
  name: string;
  subject: string;
  version: number;
}

export interface GroupSummaryPage {
  items: GroupSummary[] | null;
  total: number;
}

export interface GroupPartitionPage {
  items: GroupPartition[] | null;
  total: number;
}

export interface GroupMemberPage {
  items: GroupMember[] | null;
  total: number;
}

export interface LagSample {
  /** Seconds since 1970. */
  time: number;
  records: number;
  /** The age of the oldest unread record. */
  seconds: number;
}

export interface PreviewedOffset {
  /** The partition's topic. */
  topic: string;
  /** Its index. */
  partition: number;
  /** The committed offset; -1 without one. */
  before: string;
  /** The new offset. */
  after: string;
  /** How many offsets from `after` on lie in an offset gap. A reset ignores it. */
  gapOffsets?: string;
  start: string;
  end: string;
}

export interface OffsetChange {
  /** The partition's topic. */
  topic: string;
  /** Its index. */
  partition: number;
  /** The committed offset; -1 without one. */
  before: string;
  /** The new offset. */
  after: string;
  /** How many offsets from `after` on lie in an offset gap. A reset ignores it. */
  gapOffsets?: string;
}

export interface HistorySample {
  /** per second: events into a component, or records written to a topic or to the partitions that a node leads */
  in: number;
  /** per second: events out of a component, or out of a node's sinks */
  out: number;
  /** events in the channels of a component or node; of a topic, the lag of all its groups */
  backlog: number;
  /** failed attempts in the interval; of a topic, the partitions that are offline or under-replicated */
  errors: number;
  /** a topic's size on its leaders, or what is used of a node's disk */
  bytes: number;
  /** the end of the interval, in seconds since the epoch */
  time: number;
}

export interface ComponentInstance {
  /** `ok`, `warning` or `error` */
  health: string;
  /** why it is not `ok` */
  reason?: string;
  /** `NODE:PATH` */
  id: string;
  /** its actor's, such as `agent/a1/sink/k1` */
  path: string;
  /** `source`, `channel` or `sink` */
  category: string;
  name: string;
  kind: string;
  state: RunState;
  restarts: number;
  /** failed reads, puts and deliveries, and restarts, since the agent started */
  errors: number;
  /** by an operator; a channel is paused if all its sinks are */
  paused?: boolean;
  /** a source that waits for room in a channel */
  blocked?: boolean;
  /** in a sum: the instances that are not `ok` */
  unhealthy?: number;
  /** events since the agent started, like `out` */
  in: number;
  out: number;
  inRate: number;
  outRate: number;
  dropped: number;
  deadLetters: number;
  /** events in a channel */
  size: number;
  /** 0 is unbounded */
  capacity: number;
  /** 0 to 1, by events or bytes, whichever is fuller */
  fill: number;
  oldestSeconds: number;
  /** in the files of a source */
  unreadBytes?: number;
  /** of an iceberg sink: at most 200, the stalled ones first. A sum of instances has none */
  tables?: TableStatus[];
  /** that a source writes or a sink reads */
  channels?: string[];
  /** of this cluster that it writes or reads, as configured */
  topics?: string[];
  /** its consumer group in this cluster */
  group?: string;
  node: string;
  /** events in this channel, or in those that it writes or reads */
  backlog: number;
}

export interface FileList {
  /** all files, also those that are not listed */
  count: number;
  unreadBytes: number;
  /** the most unread first */
  files?: FileProgress[];
  emptyGroups?: string[];
}

export interface ComponentSetting {
  name: string;
  value: string;
  /** the definition does not set it */
  default?: boolean;
}

export interface UserPage {
  items: User[] | null;
  total: number;
}

export interface ACLPage {
  items: ACL[] | null;
  total: number;
}

export interface ResourceType {
  type: string;
  operations: string[] | null;
}

export interface AuditLine {
  type: string;
  ok: boolean;
  principal?: string;
  host?: string;
  listener?: string;
  mechanism?: string;
  request?: string;
  operation?: string;
  resource?: string;
  detail?: string;
  seq: number;
  time?: string;
  /** How many events the line stands for. */
  count?: number;
  /** Whether the line matches its own hash. One that is no event has the type `damaged`. */
  intact: boolean;
}

export interface Report {
  files: number;
  firstSeq: number;
  lastSeq: number;
  hash: string;
  gaps: number;
}

export interface FleetHost {
  /** of its fullest channel, from 0 to 1 */
  fill?: number;
  /** the age of the oldest event in its channels */
  oldestSeconds?: number;
  /** of its data volume, from 0 to 1 */
  diskUsed?: number;
  /** as in the metric `sluice_fleet_problem_hosts` */
  causes?: string[];
  inRate: number;
  outRate: number;
  ledger: Ledger;
  topics?: { [key: string]: number };
  topologies?: HostTopology[];
  problems?: HostProblem[];
  stranded?: number;
  /** that wait in its queues */
  deadLetters?: number;
  /** in the files of its sources */
  unreadBytes?: number;
  /** what the sources of removed agents had not read when they stopped, since the process started */
  abandonedBytes?: number;
  /** the least that those sources have lost of input that cannot be read again */
  abandonedEvents?: number;
  /** what interceptors and selectors had dropped in the sources that the last change of each topology replaced */
  filtered?: HostFiltered[];
  /** why a host that has left may have more unread than `unreadBytes` */
  readFailure?: string;
  /** it has announced that it stops */
  stopping?: boolean;
  /** the same on hosts that allow deployments the same things */
  policy?: string;
  /** topologies of which it keeps a newer version than the cluster has */
  ahead?: string[];
  /** topologies whose rollout leaves it out because it is ahead */
  skips?: string[];
  name: string;
  labels?: { [key: string]: string };
  principal: string;
  /** the id of its join token */
  token: string;
  joined: string;
  /** `connected`, `disconnected`, `silent` after a minute, or after a clean stop `stopped` or, if it is ephemeral, `left` */
  state: string;
  /** `ok`, `warning` or `error` */
  health: string;
  reason?: string;
  node?: string;
  address?: string;
  version?: string;
  /** the number of the release that it runs; absent if no upgraded node has a session with it */
  release?: number;
  lastSeen?: string;
  /** it runs its own files, and takes no deployments */
  local?: boolean;
  ephemeral?: boolean;
}

export interface FleetRollout {
  topology: string;
  version: number;
  previous: number;
  author: string;
  started: string;
  ended?: string;
  /** `running`, `done`, `rolling-back` or `rolled-back` */
  state: string;
  /** why it was rolled back; if it is done, how a host fails with a version that was kept unchecked */
  reason?: string;
  stages: string[] | null;
  /** an index in `stages` */
  stage: number;
  /** that it changes; once it is done unchecked, all that should run it */
  hosts: number;
  /** hosts that were told to update */
  admitted: number;
  updated: number;
  offline: number;
  /** hosts that were told to update, and have not checked the version; `skipped` has the first ten */
  skippedHosts?: number;
  skipped?: SkippedHost[];
  /** after a rollback, the least that the bad version's interceptors and selectors had dropped */
  filtered?: number;
}

export interface RemovedHosts {
  hosts: number;
  /** those of which no node had a report, so that their counts are missing */
  unreported?: number;
  /** events that they had not delivered; the ledger has them as unaccounted */
  stayed: number;
  deadLetters?: number;
  unreadBytes?: number;
  ledger: Ledger;
  topics?: { [key: string]: number };
  /** the last ones that had events or were unreported, the newest first */
  recent?: RemovedHost[];
}

export interface RefusedHost {
  /** as the host claims it */
  name: string;
  address: string;
  reason: string;
}

export interface ChaosRecord {
  /** the topic's name */
  topic: string;
  /** 0 by default */
  partition?: number;
  /** without it, the newest committed record */
  offset?: number;
}

export interface RestoredPartition {
  topic: string;
  partition: number;
  start: number;
  end: number;
  next: number;
  bytes: number;
  maxTime: number;
  /** The offsets that this restore skips beyond the source's last known end. */
  gap: number;
  notUploaded: number;
  problem?: string;
}

export interface LinkSettings {
  /** the source's bootstrap servers */
  from?: string;
  /** regular expressions that match whole topic names; none: all. They also narrow verify, promote, failover and rollback */
  topics?: string[];
  /** the same for topics to leave out */
  exclude?: string[];
  /** the same for the groups whose offsets are copied */
  groups?: string[];
  /** any of `acls`, `quotas` and `groups` */
  skip?: string[];
  /** bytes a second for each node; 0: no limit */
  throttle?: number;
  /** go on when the source has deleted records before they were copied */
  skipGaps?: boolean;
  /** also copy users and topologies */
  standby?: boolean;
}

export interface LinkPartition {
  topic: string;
  partition: number;
  /** `mirroring`, `stopping`, `sealing`, `promoted` or `frozen`; only `promoted` is writable */
  state: string;
  start: number;
  end: number;
  next?: number;
  /** the source's high watermark at `seen`; -1: unknown */
  sourceEnd: number;
  lag: number;
  seen?: string;
  /** verify: CRC-32C of the records from `start` to `end` that both sides have */
  checksum?: string;
  problem?: string;
  /** offsets that are not copied back yet; -1: unknown */
  copyBackLag?: number;
}

export interface LinkImport {
  /** Kafka's cluster id, the same in all steps */
  cluster?: string;
  /** the first step: all topics */
  topics?: ImportedTopic[];
  /** the next batches of a partition */
  batches?: ImportedBatches;
  /** users, ACLs and quotas, by their keys in `persistence/FORMAT.md` */
  items?: { [key: string]: unknown };
  /** committed offsets */
  offsets?: ImportedOffset[];
  /** the last step: make the topics writable */
  finish?: boolean;
}

export interface LinkPlan {
  topics: string[] | null;
  /** of one replica of all topics; -1: unknown */
  bytes: number;
  diskBytes: number;
  freeBytes: number;
  /** an estimate for the first copy; -1: unknown */
  seconds: number;
}

export interface Disk {
  node: string;
  dir: string;
  /** It has the node's index and state, and cannot be drained. */
  main: boolean;
  /** `ok`, `full`, `slow`, `read-only` or `offline` */
  state: string;
  reason?: string;
  /** Of the volume, like `freeBytes`; 0 if the disk is offline. */
  sizeBytes: number;
  freeBytes: number;
  /** By replicas. */
  usedBytes: number;
  /** Those that have segments on it, or write to it. A replica can count on several disks. */
  replicas: number;
  cordoned: boolean;
  draining: boolean;
  /** Why its drain cannot finish now. */
  drainBlocked?: string;
}

export interface NodePlan {
  number: number;
  name: string;
  capacityBytes: number;
  before: NodeLoad;
  after: NodeLoad;
}

export interface PlannedMove {
  topic: string;
  partition: number;
  from: number[] | null;
  /** The first is to lead. With the nodes of `from`, only the leader changes. */
  to: number[] | null;
  /** To copy, for all new replicas. */
  bytes: number;
  /** How fast `bytes` grows. */
  writeBytesPerSecond?: number;
}

export interface DiskMove {
  node: number;
  topic: string;
  partition: number;
  dir: string;
  bytes: number;
}

export interface BalanceProgress {
  number: number;
  /** `none`, `running`, `done`, `incomplete` or `cancelled`. */
  state: string;
  started?: string;
  options: BalanceOptions;
  /** Why it waits, or has not finished. */
  reason?: string;
  warnings?: string[];
  moved: number;
  planned: number;
  copiedBytes: number;
  plannedBytes: number;
}

export interface Related {
  file?: string;
  line?: number;
  column?: number;
  text: string;
}

export interface Badger {
  tables: number;
  memtables: number;
  tableBytes: number;
  memtableBytes: number;
  valueLogBytes: number;
}

export interface Packing {
  sharedBytes: number;
  waitingLogs: number;
  batches: number;
  pacedSeconds: number;
}

export interface SourceStatus {
  name: string;
  /** The component's type. */
  kind: string;
  state: RunState;
  /** Why it is not running, or what it waits for. */
  reason?: string;
  /** When it entered `state`. */
  since: string;
  started: string;
  stopped?: string;
  restarts: number;
  /** The last failure, kept after recovery. */
  failure?: string;
  /** Messages waiting. */
  mailbox: number;
  ledger: Ledger;
  paused?: boolean;
  channels: string[] | null;
  counts: SourceCounts;
  /** a required channel that is full */
  blockedBy?: string;
  busy?: boolean;
  lastEvent?: string;
  /** of a running `taildir`, `spooldir` or `journald` source; only the totals */
  files?: FileList;
  /** Events dropped by configured rules, by rule. */
  dropped?: { [key: string]: number };
  /** Events that interceptors wrote to the dead-letter file, by interceptor. */
  deadLetters?: { [key: string]: number };
  /** the interceptors that could not process some events */
  rejections?: Rejections[];
  javaCounters?: { [key: string]: { [key: string]: string } | null };
}

export interface ChannelStatus {
  name: string;
  /** The component's type. */
  kind: string;
  state: RunState;
  /** Why it is not running, or what it waits for. */
  reason?: string;
  /** When it entered `state`. */
  since: string;
  started: string;
  stopped?: string;
  restarts: number;
  /** The last failure, kept after recovery. */
  failure?: string;
  /** Messages waiting. */
  mailbox: number;
  ledger: Ledger;
  paused?: boolean;
  durable: boolean;
  /** Events held, including those being delivered. */
  size: number;
  /** In events; 0 is unbounded. */
  capacity: number;
  bytes: number;
  /** 0 is unbounded. */
  byteCapacity: number;
  /** Age of the oldest event. */
  oldestMs: number;
  putAttempt: number;
  putSuccess: number;
  /** Transactions refused. */
  putError: number;
  takeAttempt: number;
  takeSuccess: number;
  /** Transactions rolled back. */
  takeError: number;
  javaCounters?: { [key: string]: { [key: string]: string } | null };
}

export interface SinkStatus {
  name: string;
  /** The component's type. */
  kind: string;
  state: RunState;
  /** Why it is not running, or what it waits for. */
  reason?: string;
  /** When it entered `state`. */
  since: string;
  started: string;
  stopped?: string;
  restarts: number;
  /** The last failure, kept after recovery. */
  failure?: string;
  /** Messages waiting. */
  mailbox: number;
  ledger: Ledger;
  paused?: boolean;
  channel: string;
  /** Its sink group. */
  group?: string;
  counts: SinkCounts;
  /** Events of failed deliveries, by reason. */
  failed?: { [key: string]: number };
  /** Undeliverable events, by reason. */
  deadLetters?: { [key: string]: number };
  javaCounters?: { [key: string]: { [key: string]: string } | null };
  /** Those of an iceberg sink. */
  tables?: TableStatus[];
}

export interface TopicStatus {
  name: string;
  id: string;
  internal?: boolean;
  /** Only those set on the topic. */
  configs?: { [key: string]: string };
  partitions: PartitionStatus[] | null;
  /** The replicas of each partition, the preferred leader first. */
  assignment?: (number[] | null)[];
}

export interface UnreadyGroup {
  group: string;
  /** missing_source_topics, incorrectly_partitioned_topics, missing_internal_topics or stale_topology. */
  cause: string;
  /** The details, and the next step. */
  reason: string;
}

export interface Condition {
  /** `ok`, `warning` or `error` */
  health: string;
  /** why it is not `ok` */
  reason?: string;
}

export interface ComponentState {
  /** `ok`, `warning` or `error` */
  health: string;
  /** why it is not `ok` */
  reason?: string;
  /** `NODE:PATH` */
  id: string;
  /** its actor's, such as `agent/a1/sink/k1` */
  path: string;
  /** `source`, `channel` or `sink` */
  category: string;
  name: string;
  kind: string;
  state: RunState;
  restarts: number;
  /** failed reads, puts and deliveries, and restarts, since the agent started */
  errors: number;
  /** by an operator; a channel is paused if all its sinks are */
  paused?: boolean;
  /** a source that waits for room in a channel */
  blocked?: boolean;
  /** in a sum: the instances that are not `ok` */
  unhealthy?: number;
  /** events since the agent started, like `out` */
  in: number;
  out: number;
  inRate: number;
  outRate: number;
  dropped: number;
  deadLetters: number;
  /** events in a channel */
  size: number;
  /** 0 is unbounded */
  capacity: number;
  /** 0 to 1, by events or bytes, whichever is fuller */
  fill: number;
  oldestSeconds: number;
  /** in the files of a source */
  unreadBytes?: number;
  /** of an iceberg sink: at most 200, the stalled ones first. A sum of instances has none */
  tables?: TableStatus[];
  /** that a source writes or a sink reads */
  channels?: string[];
  /** of this cluster that it writes or reads, as configured */
  topics?: string[];
  /** its consumer group in this cluster */
  group?: string;
}

export interface TierBytes {
  tieredBytes?: number;
  uploadLagBytes?: number;
}

export interface Change {
  agent: string;
  /** `source`, `channel`, `sink` or `topic`. */
  category: string;
  name: string;
  /** `start`, `restart`, `adjust`, `stop` or `keep`. */
  action: string;
  why?: string;
  warning?: string;
  /** The earlier path of a component that is renamed, or whose agent is, such as `agent/a1/source/r1`. It keeps its state. */
  renamedFrom?: string;
}

export interface Edit {
  part: string;
  property: string;
  old: string;
  new: string;
  oldIsDefault?: boolean;
  newIsDefault?: boolean;
}

export interface PlanProblem {
  /** the first of `hosts` that have it */
  host: string;
  hosts: number;
  reason: string;
  /** they would refuse the version; otherwise it is a warning */
  error?: boolean;
}

export interface PinnedAgent {
  agent: string;
  /** Events left to deliver; reported while the node is being removed. */
  held?: number;
}

export interface FullDisk {
  dir: string;
  freeBytes: number;
  /** Free bytes at which records are accepted again. */
  resumeBytes: number;
  /** Which records the node stores: topics, channels, both or none. */
  holds?: string;
}

export interface GroupSummary {
  name: string;
  /** `classic`, `consumer` or `share`. */
  type: string;
  state: string;
  coordinator: string;
  members: number;
  topics: string[] | null;
  /** Records, summed over the partitions with a committed offset; -1 while one of them has no leader. */
  lag: number;
  /** The age of the oldest unread record. With thousands of lagging partitions it may be estimated from their rates, or 0. */
  lagSeconds: number;
  stalled?: boolean;
}

export interface GroupPartition {
  topic: string;
  partition: number;
  /** The start offset for a share group; -1 without one. */
  committed: string;
  /** The high watermark; -1 without a leader. */
  end: string;
  /** -1 without a committed offset or a leader. */
  lag: number;
  lagSeconds: number;
  member?: string;
  client?: string;
  host?: string;
}

export interface GroupMember {
  id: string;
  instance?: string;
  client: string;
  host: string;
  /** Partitions by topic. */
  assigned: { [key: string]: number[] | null } | null;
}

export interface Figures {
  /** per second: events into a component, or records written to a topic or to the partitions that a node leads */
  in: number;
  /** per second: events out of a component, or out of a node's sinks */
  out: number;
  /** events in the channels of a component or node; of a topic, the lag of all its groups */
  backlog: number;
  /** failed attempts in the interval; of a topic, the partitions that are offline or under-replicated */
  errors: number;
  /** a topic's size on its leaders, or what is used of a node's disk */
  bytes: number;
}

export interface FileProgress {
  path: string;
  sizeBytes: number;
  /** at its end; the events before are in the ledger */
  unreadBytes: number;
  modified?: string;
  /** `cannot be read`, or `renamed or deleted` */
  note?: string;
}

export interface User {
  name: string;
  /** Empty for a principal with a role and no stored credentials. */
  mechanisms: string[] | null;
  /** `reader` or `admin`, on this node. */
  role?: string;
  superUser: boolean;
}

export interface Event {
  type: string;
  ok: boolean;
  principal?: string;
  host?: string;
  listener?: string;
  mechanism?: string;
  request?: string;
  operation?: string;
  resource?: string;
  detail?: string;
}

export interface HostSummary {
  /** of its fullest channel, from 0 to 1 */
  fill?: number;
  /** the age of the oldest event in its channels */
  oldestSeconds?: number;
  /** of its data volume, from 0 to 1 */
  diskUsed?: number;
  /** as in the metric `sluice_fleet_problem_hosts` */
  causes?: string[];
  inRate: number;
  outRate: number;
  ledger: Ledger;
  topics?: { [key: string]: number };
  topologies?: HostTopology[];
  problems?: HostProblem[];
  stranded?: number;
  /** that wait in its queues */
  deadLetters?: number;
  /** in the files of its sources */
  unreadBytes?: number;
  /** what the sources of removed agents had not read when they stopped, since the process started */
  abandonedBytes?: number;
  /** the least that those sources have lost of input that cannot be read again */
  abandonedEvents?: number;
  /** what interceptors and selectors had dropped in the sources that the last change of each topology replaced */
  filtered?: HostFiltered[];
  /** why a host that has left may have more unread than `unreadBytes` */
  readFailure?: string;
  /** it has announced that it stops */
  stopping?: boolean;
  /** the same on hosts that allow deployments the same things */
  policy?: string;
  /** topologies of which it keeps a newer version than the cluster has */
  ahead?: string[];
  /** topologies whose rollout leaves it out because it is ahead */
  skips?: string[];
}

export interface SkippedHost {
  name: string;
  reason: string;
}

export interface RemovedHost {
  name: string;
  removed: string;
  stayed?: number;
  deadLetters?: number;
  unreadBytes?: number;
  unreported?: boolean;
}

export interface ImportedTopic {
  /** the topic */
  name: string;
  /** its id, if Kafka gave it one */
  id?: string;
  /** their number */
  partitions: number;
  /** by Kafka's names */
  configs?: { [key: string]: string };
}

export interface ImportedBatches {
  /** the topic */
  topic: string;
  /** its partition */
  partition: number;
  /** whole batches, as in a segment */
  data?: string;
  /** the log start offset */
  start: number;
  /** an offset that the log reaches even without batches */
  end: number;
  /** the last leader epoch */
  epoch: number;
}

export interface ImportedOffset {
  /** the group */
  group: string;
  /** the topic */
  topic: string;
  /** its partition */
  partition: number;
  /** the next one to read */
  offset: number;
  /** as it was committed */
  metadata?: string;
}

export interface NodeLoad {
  bytes: number;
  inBytesPerSecond: number;
  outBytesPerSecond: number;
  replicas: number;
  leaders: number;
}

export interface Part {
  name: string;
  /** The component's type. */
  kind: string;
  state: RunState;
  /** Why it is not running, or what it waits for. */
  reason?: string;
  /** When it entered `state`. */
  since: string;
  started: string;
  stopped?: string;
  restarts: number;
  /** The last failure, kept after recovery. */
  failure?: string;
  /** Messages waiting. */
  mailbox: number;
  ledger: Ledger;
  paused?: boolean;
}

export interface SourceCounts {
  eventReceived: number;
  eventAccepted: number;
  appendReceived: number;
  appendAccepted: number;
  appendBatchReceived: number;
  appendBatchAccepted: number;
  openConnections: number;
  eventReadFail: number;
  channelWriteFail: number;
  genericProcessingFail: number;
  /** Input that was rejected or marked invalid. */
  malformed: number;
  /** Input that was truncated to a limit. */
  truncated: number;
  /** Events known to be lost by a source that cannot reread. */
  lost: number;
}

export interface Rejections {
  interceptor: string;
  /** of the last rejected event */
  code: string;
  /** since the source was deployed, like `rejected` */
  events: number;
  rejected: number;
  /** those of the last 10 seconds, or else the last 10 */
  recentEvents: number;
  recentRejected: number;
  /** at least 3, and a quarter, of the recent events were rejected */
  failing?: boolean;
}

export interface SinkCounts {
  connectionCreated: number;
  connectionClosed: number;
  connectionFailed: number;
  batchEmpty: number;
  batchUnderflow: number;
  batchComplete: number;
  eventDrainAttempt: number;
  eventDrainSuccess: number;
  eventWriteFail: number;
  channelReadFail: number;
  bytesWrote: number;
  timestampMissing: number;
  /** JSON members that the Parquet schema has no column for. */
  unknownFields?: number;
}

export interface TableStatus {
  table: string;
  /** Timestamp of the oldest record that the sink has read and the table lacks. */
  oldestUncommitted?: string;
  /** Why commits fail. */
  cause?: string;
  /** When they began to. */
  since?: string;
  /** Long work that commits wait for. */
  progress?: string;
  /** Trouble that does not stop commits. */
  warning?: string;
  lastCommit?: string;
  /** Since the sink was deployed, or the node started. */
  commits: number;
}

export interface PartitionStatus {
  index: number;
  /** Broker id; -1 for none. */
  leader: number;
  leaderEpoch: number;
  replicas: number;
  /** Size of the ISR. */
  inSync: number;
  /** This node has a replica; the offsets are that replica's. */
  here: boolean;
  /** That replica can be read. */
  serves: boolean;
  logStart: number;
  lastStable: number;
  highWatermark: number;
  logEnd: number;
  /** In bytes. */
  size: number;
  tieredBytes?: number;
  uploadLagBytes?: number;
}

export interface HostTopology {
  name: string;
  /** that runs; 0 for none, and for local files */
  version: number;
  /** the version that `error` keeps from running */
  wanted?: number;
  error?: string;
  failing?: string;
  starting?: string;
  /** during a rollout, why the host cannot tell whether the version works */
  unchecked?: string;
  /** events that agents and channels which were taken from the host are still delivering */
  draining?: number;
}

export interface HostProblem {
  path: string;
  reason: string;
  error?: boolean;
}

export interface HostFiltered {
  topology: string;
  version: number;
  events: number;
}

export interface HostStats {
  /** of its fullest channel, from 0 to 1 */
  fill?: number;
  /** the age of the oldest event in its channels */
  oldestSeconds?: number;
  /** of its data volume, from 0 to 1 */
  diskUsed?: number;
  /** as in the metric `sluice_fleet_problem_hosts` */
  causes?: string[];
}
