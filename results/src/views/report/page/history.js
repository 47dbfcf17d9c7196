// The history in the page: decodes what report/timeline/columns.rs wrote, and answers queries about it.
//
// An operation is named by its position, 0 to count - 1, in order of invocation. Times are microseconds since the run
// began. Control and bidi characters are already escaped in every text; insert it with textContent all the same.

/**
 * Every field that is present and not empty must match. Names are those of `Operations.names`.
 * @typedef {object} OperationFilter
 * @property {string} [text] Words that must all match. `#17` is a history index. A word with a digit matches whole
 *   tokens (17 finds neither 170 nor k17), any other word part of a token, in any case. Looks at keys, values, node,
 *   API call, function, outcome, error, via and partition. An anomaly's name matches the operations of its findings, and
 *   so does part of it, if that matches nothing else.
 * @property {string} [key] Exact. Any key of the operation: also in a transaction, transfer, page or poll.
 * @property {string} [value] Exact. Any number, string or null in the argument, result or old image.
 * @property {string} [client] `3` or `client 3`.
 * @property {string} [node]
 * @property {string} [api] In any case.
 * @property {string} [f]
 * @property {string} [outcome] `ok`, `fail` or `info`; several are separated by commas.
 * @property {number} [from] Keeps operations that end at or after this time.
 * @property {number} [to] Keeps operations that start at or before this time.
 */

/**
 * One operation in full. Values are JSON text, so that large integers stay exact. "" means absent.
 * @typedef {object} OperationText
 * @property {number} index History index of the invocation.
 * @property {number} completion History index of the completion; -1 if there is none.
 * @property {number} start
 * @property {number} end
 * @property {string} label Short, such as `cas 3 → 4`.
 * @property {string} outcome
 * @property {string} client
 * @property {string} node
 * @property {string} api
 * @property {string} f
 * @property {string} argument
 * @property {string} result
 * @property {string} observed The old image.
 * @property {string} error
 * @property {string} via
 * @property {string} partition
 * @property {boolean} eventual Whether it is an eventually consistent read.
 * @property {string[]} keys
 * @property {number[]} findings Numbers of the findings that cite it (`#finding-N`).
 */

/**
 * Rate and latency of the whole run, including omitted operations, with one entry for each `bucket_us`.
 * @typedef {{run_us: number, bucket_us: number, ok: number[], fail: number[], info: number[],
 *   p50: (number|null)[], p99: (number|null)[]}} RunSeries
 */

/**
 * @typedef {object} Operations
 * @property {number} count
 * @property {Float64Array} index History index of the invocation; ascending.
 * @property {Float64Array} completion History index of the completion; -1 if there is none.
 * @property {Float64Array} start Ascending in growler's own runs; an imported history may step back.
 * @property {Float64Array} end The end of the run if there is no completion.
 * @property {Uint8Array} outcome 0 ok, 1 fail, 2 info.
 * @property {Uint32Array} client Like the next four, an index into its table in `names`.
 * @property {Uint32Array} node
 * @property {Uint32Array} key The operation's own key, or else the first one in its value.
 * @property {Uint32Array} api
 * @property {Uint32Array} f
 * @property {Record<"client"|"node"|"key"|"api"|"f"|"outcome", string[]>} names In natural order (k2 before k10),
 *   except for outcomes. "" stands for none, and is listed only if some operation has none.
 * @property {Map<number, number[]>} findings The numbers of the findings that cite an operation, by its position.
 * @property {string[]} anomalies The name of each finding, in the order of their numbers.
 * @property {{count: number, all: number, sentence: string}} omitted How many operations were left out, of how many.
 * @property {RunSeries} series
 * @property {(position: number) => number[]} keysOf All its keys, as indexes into `names.key`.
 * @property {(position: number) => string} label Cheap enough to call for every visible bar.
 * @property {(position: number) => OperationText} operation
 * @property {(index: number) => number} positionOf By the index of the invocation or completion; -1 if not here.
 * @property {(filter: OperationFilter) => Uint32Array} select The matching positions, ascending.
 */

/**
 * What similar operations share. `argument`, `result` and `observed` are JSON with slots.
 * @typedef {{f: string, api: string, via: string, partition: string, outcome: number, eventual: boolean,
 *   keyed: boolean, error: string, argument: string, result: string, observed: string}} OperationForm
 */

/**
 * @typedef {{count: number, all: number, sentence: string, clients: string[], nodes: string[], keys: string[],
 *   words: string[], forms: OperationForm[], findings: [number, number[]][], columns: number[],
 *   key_slots: number, value_slots: number}} HistoryHeader
 */

/**
 * A list as edits of the key's previous list, `base`. `edits` holds triples: elements of the base to skip, elements to
 * copy, and new elements to take from `added`.
 * @typedef {{base: number, length: number, edits: number[], added: number[]}} EditedList
 */

/**
 * The contents of all slots. Those of position p begin at `keyStart[p]` and `atomStart[p]`. An atom is 4n for the
 * integer n, 4n + 1 for word n and 4n + 2 for list n.
 * @typedef {{keys: Uint32Array, keyStart: Uint32Array, atoms: Float64Array, atomStart: Uint32Array,
 *   lists: EditedList[]}} SlotContents
 */

const SLOT = { atom: "\u0001", key: "\u0002", list: "\u0003", sameAsArgument: "=" };
const ATOM = { integer: 0, word: 1, list: 2 };
const RECENT_ATOMS = 4;
const OUTCOME_NAMES = ["ok", "fail", "info"];
const LABEL_LENGTH = 28;
/** Above this many names, sorting them would delay the page; they stay in order of first use. */
const SORTED_NAMES_MAX = 20000;

/**
 * Reads the page's history.
 * @param {string} [json] The text of the data element; by default that of `#data`.
 * @returns {Promise<Operations>}
 */
export async function loadHistory(json = document.getElementById("data")?.textContent ?? "") {
  const { history: packed, anomalies, ...series } = JSON.parse(json);
  const { header, columns } = await inflateHistory(packed);
  const { count, forms } = header;
  const [indexes, completions, starts, lengths, formIds, clients, nodes, keyCodes, atomCodes, edits] = columns;
  const index = new Float64Array(count), completion = new Float64Array(count);
  const start = new Float64Array(count), end = new Float64Array(count);
  const form = new Uint32Array(count), client = new Uint32Array(count), node = new Uint32Array(count);
  for (let p = 0, number = 0, time = 0; p < count; p++) {
    index[p] = number += indexes.signed();
    start[p] = time += starts.signed();
    const length = lengths.next();
    end[p] = length ? time + length - 1 : Math.max(time, series.run_us);
    completion[p] = length ? number + completions.signed() : -1;
    form[p] = formIds.next();
    client[p] = clients.next();
    node[p] = nodes.next();
  }
  const slots = decodeSlots(header, form, keyCodes, atomCodes, edits);
  const { keys, keyStart } = slots;

  const outcome = new Uint8Array(count), key = new Uint32Array(count);
  for (let p = 0; p < count; p++) {
    outcome[p] = forms[form[p]].outcome;
    if (keyStart[p] < keyStart[p + 1]) key[p] = keys[keyStart[p]];
  }
  const api = form.slice(), f = form.slice();
  // Key 0 is "none". Keys are not merged by name, since 1 and "1" differ.
  const keyNames = header.keys.map(unquoted);
  const keyOrder = sortNames(keyNames, key, key.includes(0) ? 0 : 1);
  const names = {
    client: sortNames(header.clients, client).names,
    node: sortNames(header.nodes, node).names,
    key: keyOrder.names,
    api: mergeNames(forms.map(one => one.api), api),
    f: mergeNames(forms.map(one => one.f), f),
    outcome: OUTCOME_NAMES,
  };
  const findings = new Map(header.findings), words = header.words.map(unquoted);

  /** @type {Operations} */
  const operations = {
    count, index, completion, start, end, outcome, client, node, key, api, f, names, findings, anomalies, series,
    omitted: { count: header.all - count, all: header.all, sentence: header.sentence },
    keysOf: p => [...new Set(keys.subarray(keyStart[p], keyStart[p + 1]))].map(id => keyOrder.rank[id]),
    label: p => operationLabel(forms[form[p]], fillSlots(header, slots, forms[form[p]], p, true)),
    operation(p) {
      const shared = forms[form[p]];
      return {
        index: index[p], completion: completion[p], start: start[p], end: end[p], label: operations.label(p),
        outcome: OUTCOME_NAMES[outcome[p]], client: names.client[client[p]], node: names.node[node[p]],
        api: shared.api, f: shared.f, ...fillSlots(header, slots, shared, p, false), error: shared.error,
        via: shared.via, partition: shared.partition, eventual: shared.eventual,
        keys: operations.keysOf(p).map(id => names.key[id]), findings: findings.get(p) ?? [],
      };
    },
    positionOf(wanted) {
      const p = index.indexOf(wanted);
      return p >= 0 || wanted < 0 ? p : completion.indexOf(wanted);
    },
    select: filter => selectOperations(operations, filter, { form, forms, slots, keyNames, words }),
  };
  return operations;
}

/** A column of LEB128 numbers. Uses arithmetic, since JavaScript's shifts have only 32 bits. */
class VarintColumn {
  /** @param {Uint8Array} bytes */
  constructor(bytes) {
    this.bytes = bytes;
    this.at = 0;
  }

  /** @returns {number} */
  next() {
    let byte = this.bytes[this.at++], number = byte & 127;
    for (let scale = 128; byte > 127; scale *= 128) {
      byte = this.bytes[this.at++];
      number += (byte & 127) * scale;
    }
    return number;
  }

  /** @returns {number} */
  signed() {
    return unzigzag(this.next());
  }
}

/** @param {number} code @returns {number} */
function unzigzag(code) {
  return code & 1 ? -(code + 1) / 2 : code / 2;
}

/** @param {string} base64 @returns {Promise<{header: HistoryHeader, columns: VarintColumn[]}>} */
async function inflateHistory(base64) {
  const binary = atob(base64), deflated = new Uint8Array(binary.length);
  for (let i = 0; i < binary.length; i++) deflated[i] = binary.charCodeAt(i);
  const stream = new Blob([deflated]).stream().pipeThrough(new DecompressionStream("deflate"));
  const bytes = new Uint8Array(await new Response(stream).arrayBuffer());
  let at = bytes.indexOf(10) + 1;
  /** @type {HistoryHeader} */
  const header = JSON.parse(new TextDecoder().decode(bytes.subarray(0, at)));
  return { header, columns: header.columns.map(length => new VarintColumn(bytes.subarray(at, at += length))) };
}

/**
 * The inverse of `Slots` in report/timeline/slots.rs, which describes the codes.
 * @param {HistoryHeader} header @param {Uint32Array} form
 * @param {VarintColumn} keyCodes @param {VarintColumn} atomCodes @param {VarintColumn} editCodes
 * @returns {SlotContents}
 */
function decodeSlots(header, form, keyCodes, atomCodes, editCodes) {
  const keys = new Uint32Array(header.key_slots), keyStart = new Uint32Array(header.count + 1);
  const atoms = new Float64Array(header.value_slots), atomStart = new Uint32Array(header.count + 1);
  /** @type {EditedList[]} */
  const lists = [];
  const recent = new Float64Array(header.keys.length * RECENT_ATOMS), previous = [0, 0];
  const lastList = new Int32Array(header.keys.length).fill(-1);
  const kinds = header.forms.map(one => [...(one.keyed ? SLOT.key : "") + one.argument + one.result + one.observed]
    .filter(letter => letter <= SLOT.list));

  /** @param {number} key @returns {number} */
  function readAtom(key) {
    const code = atomCodes.next(), first = key * RECENT_ATOMS;
    if (code < RECENT_ATOMS) return recent[first + code];
    const tag = code & 1;
    previous[tag] += unzigzag((code - RECENT_ATOMS - tag) / 2);
    for (let i = first + RECENT_ATOMS - 1; i > first; i--) recent[i] = recent[i - 1];
    return recent[first] = previous[tag] * 4 + tag;
  }

  /** @param {number} key @returns {number} */
  function readList(key) {
    /** @type {EditedList} */
    const list = { base: lastList[key], length: 0, edits: [], added: [] };
    for (let left = editCodes.next(); left > 0; left--) {
      const skip = editCodes.next(), copy = editCodes.next(), add = editCodes.next();
      list.edits.push(skip, copy, add);
      list.length += copy + add;
      for (let i = 0; i < add; i++) list.added.push(readAtom(key));
    }
    lastList[key] = lists.push(list) - 1;
    return lastList[key] * 4 + ATOM.list;
  }

  for (let p = 0, k = 0, a = 0, known = 1; p < header.count; p++) {
    let key = 0;
    for (const kind of kinds[form[p]]) {
      if (kind === SLOT.key) {
        keys[k++] = key = known - keyCodes.next();
        if (key === known) known++;
      } else {
        atoms[a++] = kind === SLOT.atom ? readAtom(key) : readList(key);
      }
    }
    keyStart[p + 1] = k;
    atomStart[p + 1] = a;
  }
  return { keys, keyStart, atoms, atomStart, lists };
}

/** @param {string} json @returns {string} A string without its quotes; control characters stay escaped. */
function unquoted(json) {
  if (json[0] !== '"') return json;
  return json.includes("\\") ? json.slice(1, -1).replace(/\\(["\\])/g, "$1") : json.slice(1, -1);
}

/**
 * Sorts the names from `first` on, and renumbers the column to match.
 * @param {string[]} names @param {Uint32Array} column @param {number} [first]
 * @returns {{names: string[], rank: Uint32Array}}
 */
function sortNames(names, column, first = 0) {
  const order = [...names.keys()].slice(first), rank = new Uint32Array(names.length);
  const { compare } = new Intl.Collator("en", { numeric: true });
  if (names.length <= SORTED_NAMES_MAX) order.sort((a, b) => compare(names[a], names[b]));
  order.forEach((id, index) => { rank[id] = index; });
  for (let p = 0; p < column.length; p++) column[p] = rank[column[p]];
  return { names: order.map(id => names[id]), rank };
}

/** Like `sortNames`, for names that repeat. @param {string[]} names @param {Uint32Array} column @returns {string[]} */
function mergeNames(names, column) {
  const distinct = [...new Set(names)].sort(), ranks = new Map(distinct.map((name, index) => [name, index]));
  const rank = names.map(name => ranks.get(name) ?? 0);
  for (let p = 0; p < column.length; p++) column[p] = rank[column[p]];
  return distinct;
}

/** @param {EditedList[]} lists @param {number} id @returns {Float64Array} The list's atoms. */
function listElements(lists, id) {
  const chain = [];
  let longest = 0;
  for (; id >= 0; id = lists[id].base) {
    chain.push(lists[id]);
    longest = Math.max(longest, lists[id].length);
  }
  let base = new Float64Array(longest), next = new Float64Array(longest);
  const { length } = chain[0];
  for (const { edits, added } of chain.reverse()) {
    for (let e = 0, from = 0, to = 0, a = 0; e < edits.length; e += 3) {
      from += edits[e];
      next.set(base.subarray(from, from += edits[e + 1]), to);
      to += edits[e + 1];
      for (let i = 0; i < edits[e + 2]; i++) next[to++] = added[a++];
    }
    [base, next] = [next, base];
  }
  return base.subarray(0, length);
}

/**
 * @param {HistoryHeader} header @param {SlotContents} slots @param {OperationForm} form @param {number} p
 * @param {boolean} brief Gives only the length of a list.
 * @returns {{argument: string, result: string, observed: string}}
 */
function fillSlots(header, slots, form, p, brief) {
  let k = slots.keyStart[p] + Number(form.keyed), a = slots.atomStart[p];
  /** @param {number} atom @returns {string} */
  const text = atom => {
    const tag = atom & 3, n = (atom - tag) / 4;
    if (tag !== ATOM.list) return tag === ATOM.word ? header.words[n] : String(n);
    return brief ? `${slots.lists[n].length} elements` : `[${Array.from(listElements(slots.lists, n), text).join(",")}]`;
  };
  /** @param {string} template @returns {string} */
  const fill = template => template.replace(/[^ -\uffff]/g,
    slot => slot === SLOT.key ? header.keys[slots.keys[k++]] : text(slots.atoms[a++]));
  const argument = fill(form.argument);
  return { argument, result: form.result === SLOT.sameAsArgument ? argument : fill(form.result), observed: fill(form.observed) };
}

/** @param {OperationForm} form @param {{argument: string, result: string}} values @returns {string} */
function operationLabel({ f, outcome, via }, { argument, result }) {
  /** @param {string} text @returns {string} */
  const brief = text => text === "null" ? "nothing" : text.length > LABEL_LENGTH ? `${text.slice(0, LABEL_LENGTH - 1)}…` : text;
  if (f === "write" && argument === "null") return "delete";
  if (f === "read" || f === "replica-read") return `${f === "read" ? f : "holds"} ${outcome === 0 ? brief(result) : "?"}`;
  if (f === "index-read") return `read ${brief(via || "index")}`;
  if (f === "poll") return f;
  const pair = f === "cas" && /^\[([^,[{]+),([^,]+)\]$/.exec(argument);
  if (pair) return `cas ${brief(pair[1])} → ${brief(pair[2])}`;
  const move = f === "transfer" && /^\{"amount":(\d+),"from":"?([^",]*)"?,"to":"?([^",]*)"?\}$/.exec(argument);
  if (move) return `move ${brief(`${move[1]}: ${move[2]} → ${move[3]}`)}`;
  const value = outcome === 0 && result !== "null" ? result : argument;
  return value ? `${brief(f)} ${brief(value)}` : brief(f);
}

/** @template T @param {T[]} table @param {(entry: T) => boolean} test @returns {Uint8Array} 1 for each that passes. */
function markEntries(table, test) {
  const marks = new Uint8Array(table.length);
  for (let i = 0; i < table.length; i++) if (test(table[i])) marks[i] = 1;
  return marks;
}

/**
 * Sets `hits` for the operations that hold the integer or a marked word. Follows the matches through each list's
 * edits, so the cost depends on the edits and not on the lists' lengths.
 * @param {Uint8Array} hits @param {SlotContents} slots @param {string} integer @param {Uint8Array} words
 */
function hitValues(hits, { atoms, atomStart, lists }, integer, words) {
  const wanted = /^-?(0|[1-9]\d*)$/.test(integer) ? Number(integer) * 4 : NaN;
  if (Number.isNaN(wanted) && !words.includes(1)) return;
  /** @param {number} atom @returns {boolean} */
  const matches = atom => atom === wanted || ((atom & 3) === ATOM.word && words[(atom - ATOM.word) / 4] === 1);
  /** For each list, its matching stretches as pairs of offsets. @type {number[][]} */
  const found = [];
  for (const { base, edits, added } of lists) {
    const inherited = found[base] ?? [];
    /** @type {number[]} */
    const own = [];
    /** @param {number} low @param {number} high */
    const note = (low, high) => { if (own.at(-1) === low) own[own.length - 1] = high; else own.push(low, high); };
    for (let e = 0, from = 0, to = 0, a = 0, h = 0; e < edits.length; e += 3) {
      from += edits[e];
      const until = from + edits[e + 1];
      for (; h < inherited.length && inherited[h] < until; h += 2) {
        const low = Math.max(inherited[h], from), high = Math.min(inherited[h + 1], until);
        if (low < high) note(low - from + to, high - from + to);
        if (inherited[h + 1] > until) break;
      }
      from = until;
      to += edits[e + 1];
      for (let i = 0; i < edits[e + 2]; i++, to++) if (matches(added[a++])) note(to, to + 1);
    }
    found.push(own);
  }
  for (let a = 0, p = 0; a < atoms.length; a++) {
    const atom = atoms[a];
    if ((atom & 3) === ATOM.list ? found[(atom - ATOM.list) / 4].length === 0 : !matches(atom)) continue;
    while (atomStart[p + 1] <= a) p++;
    hits[p] = 1;
  }
}

/** @param {Uint8Array} hits @param {SlotContents} slots @param {Uint8Array} marked */
function hitKeys(hits, { keys, keyStart }, marked) {
  if (!marked.includes(1)) return;
  for (let k = 0, p = 0; k < keys.length; k++) {
    if (!marked[keys[k]]) continue;
    while (keyStart[p + 1] <= k) p++;
    hits[p] = 1;
  }
}

/** @param {Uint8Array} hits @param {Uint8Array|Uint32Array} column @param {Uint8Array} marked */
function hitColumn(hits, column, marked) {
  if (marked.includes(1)) for (let p = 0; p < hits.length; p++) hits[p] |= marked[column[p]];
}

/**
 * @param {Operations} operations @param {OperationFilter} filter
 * @param {{form: Uint32Array, forms: OperationForm[], slots: SlotContents, keyNames: string[], words: string[]}} tables
 * @returns {Uint32Array}
 */
function selectOperations(operations, filter, { form, forms, slots, keyNames, words }) {
  const { names, start, end } = operations;
  const positions = new Uint32Array(operations.count), hits = new Uint8Array(operations.count);
  const from = filter.from ?? -Infinity, to = filter.to ?? Infinity;
  let count = 0;
  for (let p = 0; p < positions.length; p++) if (end[p] >= from && start[p] <= to) positions[count++] = p;
  // Each condition sets `hits` in one tight loop, which is several times as fast as a call for each operation.
  const narrow = () => { count = keepHits(positions, count, hits); };

  for (const field of /** @type {const} */ (["client", "node", "api", "f", "outcome"])) {
    const wanted = filter[field], column = operations[field];
    if (!wanted) continue;
    const marked = markEntries(names[field], name => name === wanted ||
      (field === "client" && name === `client ${wanted}`) ||
      (field === "api" && name.toLowerCase() === wanted.toLowerCase()) ||
      (field === "outcome" && wanted.split(",").includes(name)));
    hitColumn(hits, column, marked);
    narrow();
  }
  /** @param {string} wanted @returns {(name: string) => boolean} */
  const exactly = wanted => {
    const trimmed = wanted.trim(), bare = /^".*"$/.test(trimmed) ? unquoted(trimmed) : trimmed;
    return name => name === wanted || name === trimmed || name === bare;
  };
  if (filter.key) {
    hitKeys(hits, slots, markEntries(keyNames, exactly(filter.key)));
    narrow();
  }
  if (filter.value) {
    hitValues(hits, slots, filter.value.trim(), markEntries(words, exactly(filter.value)));
    narrow();
  }

  for (const [term] of (filter.text ?? "").matchAll(/client \d+\b|\S+/g)) {
    if (/^#\d+$/.test(term)) {
      const position = operations.positionOf(Number(term.slice(1)));
      if (position >= 0) hits[position] = 1;
    } else if (term.startsWith("client ")) {
      hitColumn(hits, operations.client, markEntries(names.client, name => name === term));
    } else {
      const literal = term.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
      const pattern = new RegExp(/\d/.test(term) ? `(?<![\\w.]|(?:^|\\W)-)${literal}(?!\\w|\\.\\d)` : literal, "i");
      /** @param {string} name @returns {boolean} */
      const test = name => pattern.test(name);
      hitColumn(hits, form, markEntries(forms, one => [one.f, one.api, one.via, one.partition, one.error, one.argument,
        one.result, OUTCOME_NAMES[one.outcome], one.eventual ? "eventual" : ""].some(test)));
      hitColumn(hits, operations.node, markEntries(names.node, test));
      hitKeys(hits, slots, markEntries(keyNames, test));
      hitValues(hits, slots, term, markEntries(words, test));
      // Otherwise `read` would find the writes of a stale-read.
      const isName = hits.includes(1) ? exactly(term) : test;
      for (const [p, numbers] of operations.findings) if (numbers.some(n => isName(operations.anomalies[n - 1] ?? ""))) hits[p] = 1;
    }
    narrow();
  }
  return positions.slice(0, count);
}

/**
 * Keeps those of the first `count` positions that were hit, clears the hits, and returns the new count.
 * @param {Uint32Array} positions @param {number} count @param {Uint8Array} hits @returns {number}
 */
function keepHits(positions, count, hits) {
  let kept = 0;
  for (let i = 0; i < count; i++) if (hits[positions[i]]) positions[kept++] = positions[i];
  hits.fill(0);
  return kept;
}
