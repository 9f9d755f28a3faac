import { DisqoError, RefusedError } from './errors';
import type { Node } from './node';
import type { Nodes } from './nodes';
import { announcesStop, classify, hasCode, inDoubt } from './problems';
import { ANSWER_MS, FIRST_PAUSE_MS, now, pause } from './time';

/** Sends a command to one node. */
export type Request<T> = (node: Node) => Promise<T>;

/** Says how far a call goes to get its command executed. */
export interface Policy {
  /** After which failures a command that may have been executed is sent again: none, a lost reply, or also a reply that leaves it open. */
  repeat: 'never' | 'lost' | 'always';
  /** For how long a node that is healthy but busy is asked again. The default is to ask each node once. */
  patienceMs?: number;
  /** The node to ask first. */
  first?: Node;
}

/**
 * Sends a request to one node after another, until one answers or all have failed. The first attempt begins at once, so calls keep their
 * order. With spread, the first calls wait together for the list of nodes. The error is
 * an UnansweredError if the command may have been executed.
 */
export async function failover<T>(nodes: Nodes, policy: Policy, request: Request<T>): Promise<T> {
  const meeting = nodes.meet();
  if (meeting) {
    await meeting;
  }
  const route = new Route(nodes, policy);
  for (;;) {
    const node = route.begin();
    try {
      const result = await request(node);
      nodes.answered(node);
      return result;
    } catch (error) {
      const pauseMs = route.failed(error);
      if (pauseMs > 0) {
        await pause(pauseMs);
      }
    }
  }
}

/** The way of one call through the nodes. A round tries each of them once. */
class Route {
  private order: Node[];
  private index = 0;
  private readonly began = now();
  private attemptBegan = this.began;
  private wasHealthy = false; // the present node, when the attempt began
  private reconnected = false; // to the present node
  private reached = false; // a healthy node has replied in this round, so avoided ones are not worth a wait
  private mayHaveRun = false;
  private error?: DisqoError;
  private pauseMs = FIRST_PAUSE_MS;

  constructor(private readonly nodes: Nodes, private readonly policy: Policy) {
    this.order = nodes.inOrder(policy.first);
  }

  /** Returns the node for the next attempt. */
  begin(): Node {
    const node = this.order[this.index];
    node.hasAlternative = this.reached || this.index < this.order.length - 1;
    this.wasHealthy = node.health === 'healthy';
    if (this.error) {
      this.attemptBegan = now();
    }
    return node;
  }

  /** Records the failure of an attempt, and returns the pause before the next one. It throws if there is none. */
  failed(error: unknown): number {
    const node = this.order[this.index];
    const problem = classify(error);
    if (problem === 'final') {
      if (error instanceof RefusedError) {
        this.nodes.answered(node);
      }
      throw error;
    }
    const failure = error as DisqoError;
    const reconnects = this.deservesReconnect(node, failure);
    if (problem !== 'unsent' && problem !== 'unanswered') {
      this.nodes.answered(node);
      this.reached = true;
    } else if (!reconnects) {
      this.nodes.lost(node, failure, hasCode(failure, 'TIMEOUT') ? now() - this.attemptBegan : 0);
    }
    if (problem === 'unanswered' || problem === 'uncertain') {
      this.mayHaveRun = true;
      const repeats = this.policy.repeat === 'always' || (this.policy.repeat === 'lost' && problem === 'unanswered');
      if (!repeats) {
        throw inDoubt(failure);
      }
    }
    if (failure instanceof RefusedError || !(this.error instanceof RefusedError)) { // a reply says more than a failure to connect
      this.error = failure;
    }
    this.reconnected = reconnects;
    return reconnects ? 0 : this.advance(problem === 'full');
  }

  /** A configured address gets a second chance when its connection ends, because a load balancer may have more nodes behind it. */
  private deservesReconnect(node: Node, error: DisqoError): boolean {
    if (!node.configured || this.reconnected) {
      return false;
    }
    if (error.code === 'LEAVING') {
      return this.nodes.configuredCount === 1 && (announcesStop(error) || node.reconnect(this.attemptBegan));
    }
    return error.code === 'CONNECTION' && this.wasHealthy;
  }

  private advance(isFull: boolean): number {
    this.index++;
    const next = this.order[this.index];
    if (next && !(this.reached && next.health === 'avoided')) {
      return 0;
    }
    const leftMs = this.began + (this.policy.patienceMs ?? 0) - now();
    if (!this.reached || isFull || leftMs <= 0) {
      throw this.mayHaveRun ? inDoubt(this.error as DisqoError) : this.error;
    }
    const pauseMs = Math.min(this.pauseMs, leftMs);
    this.pauseMs *= 2;
    this.order = this.nodes.inOrder(this.policy.first);
    this.index = 0;
    this.reached = false;
    return pauseMs;
  }
}

/** The policy of a call that reads, or that does no harm if it runs twice. */
export const REPEATABLE: Policy = { repeat: 'lost', patienceMs: ANSWER_MS };
