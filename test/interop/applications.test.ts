/** Runs real applications through a configuration change, a drain and the age limit of connections. */
import { shareCluster } from './applications/scenario.ts';
import './applications/etcd.suite.ts';
import './applications/grpcio.suite.ts';
import './applications/mqtt.suite.ts';
import './applications/storage.suite.ts';

shareCluster();
