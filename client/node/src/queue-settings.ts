import { failover } from './failover';
import { Fields, fieldsOf, numberOf } from './fields';
import type { Nodes } from './nodes';
import { classify } from './problems';
import { now, USUAL_TTL } from './time';

const FRESH_MS = 5000; // for which QGET is not repeated after a reply
const REFUSAL_MS = 60_000; // and after a refusal
const USABLE_MS = 60_000; // for which an add uses a reply without waiting for a newer one
const QUEUES_MAX = 1000;

type Lookup = Promise<Fields | undefined>;

interface Entry {
  readonly fields?: Fields;
  /** After this time, each use asks the broker again. */
  readonly freshUntil: number;
  /** After this time, an add also waits for the answer. */
  readonly usableUntil: number;
}

/** Caches what QSET has set for queues. */
export class QueueSettings {
  private readonly known = new Map<string, Entry>();
  private readonly lookups = new Map<string, Lookup>();
  private readonly awaited = new Map<string, Lookup>(); // the lookups for which adds wait

  constructor(private readonly nodes: Nodes) {}

  /** Returns the settings of a queue. If QGET fails, they are the last known ones, or undefined: no job is refused because of that. */
  of(queue: string): Fields | undefined | Lookup {
    const entry = this.known.get(queue);
    if (entry && now() < entry.freshUntil) {
      return entry.fields;
    }
    let lookup = this.lookups.get(queue);
    if (!lookup) {
      lookup = this.ask(queue, entry);
      track(this.lookups, queue, lookup);
    }
    return lookup;
  }

  /** Works like `of`, but returns settings that are up to a minute old at once, and refreshes them in the background. */
  forAdd(queue: string): Fields | undefined | Lookup {
    const settings = this.of(queue);
    if (!(settings instanceof Promise)) {
      return settings;
    }
    const entry = this.known.get(queue);
    if (entry && now() < entry.usableUntil) {
      return entry.fields;
    }
    track(this.awaited, queue, settings);
    return settings;
  }

  /** Returns the lookup for which an add to this queue waits. Those who await it go on in the order in which they came. */
  awaitedByAdds(queue: string): Lookup | undefined {
    return this.awaited.get(queue);
  }

  /** Drops what is known, because this client has changed settings. */
  forget(): void {
    this.known.clear();
  }

  /** It never rejects. */
  private async ask(queue: string, earlier: Entry | undefined): Lookup {
    try {
      const reply = await failover(this.nodes, { repeat: 'lost' }, (node) => node.send('other', queue, ['QGET', queue]));
      return this.store(queue, { fields: fieldsOf(reply), freshUntil: now() + FRESH_MS, usableUntil: now() + USABLE_MS });
    } catch (error) {
      if (classify(error) === 'final') {
        const freshUntil = now() + REFUSAL_MS;
        return this.store(queue, { fields: earlier?.fields, freshUntil, usableUntil: freshUntil + USABLE_MS });
      }
      return earlier?.fields && this.store(queue, { ...earlier, freshUntil: now() + FRESH_MS }); // a guess must not outlast the outage
    }
  }

  private store(queue: string, entry: Entry): Fields | undefined {
    if (this.known.size >= QUEUES_MAX) {
      this.known.clear();
    }
    this.known.set(queue, entry);
    return entry.fields;
  }
}

/** Keeps a lookup in a map until it has ended. */
function track(lookups: Map<string, Lookup>, queue: string, lookup: Lookup): void {
  lookups.set(queue, lookup);
  void lookup.then(() => lookups.delete(queue));
}

/** Returns the seconds that a job of the queue lives if its producer gives no TTL. */
export function ttlOf(settings: Fields | undefined): number {
  return numberOf(settings ?? {}, 'ttl') || USUAL_TTL;
}
