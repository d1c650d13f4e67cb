// Exports the records on screen in the format of `/api/consume?format=csv`. Requesting them again
// would return different records from a topic that is being written to.

import { quoted, saveCSV } from "./csv.js";

const HEADER =
  "topic,partition,offset,timestamp,key,value,headers,key_encoding,value_encoding,truncated";

function line(record) {
  const headers = record.headers.length > 0 ? JSON.stringify(record.headers) : null;
  const [key, value] = [record.key_decoded ?? record.key, record.value_decoded ?? record.value];
  return [
    quoted(record.topic),
    record.partition,
    record.offset,
    ...[record.timestamp, key, value, headers].map(quoted),
    record.key_decoded ? null : record.key_encoding,
    record.value_decoded ? null : record.value_encoding,
    record.truncated === true,
  ].join(",");
}

export function downloadCSV(topic, records) {
  saveCSV(topic, [HEADER, ...records.map(line)]);
}
