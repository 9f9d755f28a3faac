import { randomInt } from 'node:crypto';

import { Address, formatAddress } from './dialer';
import type { Node } from './node';

const LEAVING = '100'; // the priority in HELLO of a node that is leaving or has failed
const SPAN = 2 ** 32;

/** A row of HELLO. */
export interface Member extends Address {
  id: string;
  priority: string;
}

/**
 * The random order in which a client with `spread` prefers the nodes. A node keeps its rank while it is listed, so the client returns to
 * it after a restart.
 */
export class Ranks {
  private members = new Map<Node, Member>();
  private readonly drawn = new Map<string | Node, number>(); // by a member's ID, or by a configured address

  /** Notes which addresses lead to members. `self` lists itself by its local address, so the one at which the others have listed it still counts. */
  relist(self: string, members: readonly Member[], nodes: readonly Node[]): void {
    const byName = new Map(members.map((member) => [formatAddress(member), member]));
    const own = members.find(({ id }) => id === self);
    const before = this.members;
    this.members = new Map();
    for (const node of nodes) {
      const member = byName.get(node.name) ?? (before.get(node)?.id === self ? own : undefined);
      if (member) {
        this.members.set(node, member);
      }
    }
    const ids = new Set(members.map(({ id }) => id));
    [...this.drawn.keys()].filter((key) => typeof key === 'string' && !ids.has(key)).forEach((key) => this.drawn.delete(key));
  }

  /**
   * Returns a number below 4, of which the lowest is preferred: first the members that have answered, then the configured addresses, then
   * the other members, and last those that are leaving.
   */
  of(node: Node): number {
    const member = this.members.get(node);
    if (member?.priority === LEAVING) {
      return 3;
    }
    if (member && node.health === 'healthy') {
      return this.draw(member.id);
    }
    if (node.configured) {
      return 1 + this.draw(node);
    }
    return member ? 2 + this.draw(member.id) : 3;
  }

  /** Returns the node that would be preferred if it had answered. */
  untriedFavorite(nodes: readonly Node[]): Node | undefined {
    let best: Node | undefined;
    let bestRank = Infinity;
    for (const node of nodes) {
      const member = this.members.get(node);
      if (member && member.priority !== LEAVING && node.health !== 'avoided') {
        const rank = this.draw(member.id);
        if (rank < bestRank || (rank === bestRank && node.health === 'healthy')) { // two addresses may lead to one member
          best = node;
          bestRank = rank;
        }
      }
    }
    return best?.health === 'unused' ? best : undefined;
  }

  /** Returns a number from 0 to below 1. */
  private draw(key: string | Node): number {
    let rank = this.drawn.get(key);
    if (rank === undefined) {
      rank = randomInt(SPAN) / SPAN;
      this.drawn.set(key, rank);
    }
    return rank;
  }
}
