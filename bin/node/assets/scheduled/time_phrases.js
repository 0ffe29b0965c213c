// The English and German phrases in which `/remind` reads a time. Both languages are always understood.

export const LANGUAGES = ['en', 'de'];

/** In the order of `Date.getDay`. */
export const WEEKDAYS = [
  'sunday|sonntag|sun',
  'monday|montag|mon',
  'tuesday|dienstag|tues?',
  'wednesday|mittwoch|wed',
  'thursday|donnerstag|thu(?:rs?)?',
  'friday|freitag|fri',
  'saturday|samstag|sonnabend|sat',
];
export const MONTHS = [
  'january|januar|jan',
  'february|februar|feb',
  'march|märz|mar',
  'april|apr',
  'may|mai',
  'june|juni|jun',
  'july|juli|jul',
  'august|aug',
  'september|sept?',
  'october|oktober|o[ck]t',
  'november|nov',
  'december|dezember|de[cz]',
];
/** By the number of days from today. */
export const NEAR_DAYS = ['today|heute', 'tomorrow|morgen', '(?:the )?day after tomorrow|übermorgen'];
export const MORNING = 'morning|früh|vormittags?|morgens';
export const EVENING = 'afternoon|evening|tonight|nachmittags?|abends?';
/** Minutes, hours, days and weeks. */
export const UNITS = ['minute[sn]?|mins?|m', 'hours?|stunden?|hrs?|std|h', 'days?|tagen|tag|d', 'weeks?|wochen?|w'];
export const ONE = 'an?|one|eine[mr]';
/** By the name of the rule. A bare `daily` or `weekly` may describe the text, as in `weekly report`. */
export const REPEATS = {
  day: 'every day|jeden tag|täglich|daily(?= at )',
  weekday: 'every weekday|(?:on )?weekdays|jeden werktag|werktags|wochentags',
  week: 'every week|jede woche|wöchentlich|weekly(?= on | at )',
};

const WEEKDAY = WEEKDAYS.join('|');
const MONTH = MONTHS.join('|');
const AMOUNT = String.raw`(?:\d{1,5} ?|(?:${ONE}) )(?:${UNITS.join('|')})`;
const DAYPART = `(?<daypart>${MORNING}|${EVENING})`;
const AFTER_DAY = `(?: ?${DAYPART})?`;
const YEAR = String.raw`(?:,? (?<year>20\d\d))?`;
const DAY = String.raw`(?<day>\d\d?)(?:st|nd|rd|th|\.)?`;
const HALF = String.raw`(?: ?(?<half>[ap])\.? ?m\.?| ?(?<uhr>uhr))`;

/** Each is one part of a time. Of two that begin alike, the longer comes first. */
export const PHRASES = [
  `in (?<duration>${AMOUNT}(?:(?:,| and| und)? ?${AMOUNT})*)`,
  'in (?<halfHour>half an hour|einer halben stunde)',
  `(?<repeat>${Object.values(REPEATS).join('|')})${AFTER_DAY}`,
  `(?<weekly>every|jeden) (?<weekday>${WEEKDAY})${AFTER_DAY}`,
  `(?:on )?(?<weekday>${WEEKDAY})(?<=day|tag|woch)(?<weekly>s)`,
  `(?<near>${NEAR_DAYS.join('|')})${AFTER_DAY}`,
  `(?:on |am )?(?<weekday>${WEEKDAY})\\.?${AFTER_DAY}`,
  `(?:this |diesen )(?<weekday>${WEEKDAY})${AFTER_DAY}`,
  String.raw`(?:on |am )?(?<year>\d{4})-(?<month>\d\d)-(?<day>\d\d)`,
  String.raw`(?:on |am |(?<bare>))(?<day>\d\d?)\.(?<month>\d\d?)\.(?<year>\d{4})?`,
  `(?:on )?(?<month>${MONTH})\\.? ${DAY}${YEAR}`,
  `(?:on |am )?(?:the )?${DAY} (?:of )?(?<month>${MONTH})\\.?${YEAR}`,
  `(?<thisDay>this )${DAYPART}`,
  '(?<thisDay>(?<daypart>tonight))',
  `(?:in the |am )${DAYPART}`,
  '(?:at |am )?(?<noon>noon|midday|mittags?)',
  String.raw`(?:at |um )?(?<hour>\d\d?)(?:[:.](?<minute>\d\d))?${HALF}`,
  String.raw`(?:at |um )?(?<hour>\d\d?):(?<minute>\d\d)`,
  String.raw`(?:at |um )(?<hour>\d\d?)`,
];

/** These words may belong to a time, wherever they stand in the text. */
export const TIME_WORDS = [
  WEEKDAY.replace(/\|(sun|sat|wed|mon)\b/g, ''),
  ...NEAR_DAYS,
  `(?:${WEEKDAY})(?<=day|tag|woch)(?:s|${MORNING}|${EVENING})`,
  'tonight|noon|midday|midnight|mitternacht|mittags?|weekends?|wochenende|weekdays?|werktags|eo[dw]',
  'minute[sn]?|hours?|days?|weeks?|fortnights?|months?|years?|stunden?|tagen?|wochen?|monat(?:s|en)?|jahr(?:es|en)?|o.clock|uhr',
  '(?:at|um|gegen) (?:half|(?:a )?quarter|one|two|three|four|five|six|seven|eight|nine|ten|eleven|twelve|halb|(?:drei)?viertel|eins|zwei|drei|vier|fünf|sechs|sieben|acht|neun|zehn|elf|zwölf)',
  `(?:in|im|mid|early|late|anfang|mitte|ende) (?:${MONTH})|(?:on|am) (?:${WEEKDAY}|do|so)|mo|di|mi|fr|sa`,
  'every|jede[nrs]?|daily|weekly|monthly|yearly|(?:täg|wöchent|monat|jähr)lich|(?:über)?nächste[mnrs]?',
  String.raw`(?:next|this|last) (?:week|month|year|sun|sat|wed|mon|${MONTH})`,
  String.raw`(?:at|um|am|on|in) \d.*?|\d+ ?(?:[ap]\.?m|uhr|o.clock|months?|monaten|years?|jahren|${UNITS.join('|')})|\d+[:/]\d+|\d{4}-\d\d-\d\d|\d\d?\.\d\d?\.(?:\d{4})?`,
  String.raw`(?:${MONTH})\.? \d\d?\w*|\d\d?\w*\.? (?:of )?(?:${MONTH})|the \d\d?(?:st|nd|rd|th)`,
].join('|');
/** These words may belong to a time if they are next to it. */
export const NEIGHBOR_WORDS = [
  'after|ago|and|around|before|by|except|for|from|half|last|later|next|of|or|other|past|quarter|the|this|till?|until',
  'ab|alle|außer|bis|für|gegen|halb|nach|oder|und|viertel|vor|nachts?|night',
  'utc|gmt|[cemp][ds]?t|[cew]es?t|mes?z|[bijk]st|ae[ds]t|(?:utc|gmt)[+-]\\S+|time|zeit',
  `${MORNING}|${EVENING}|${WEEKDAY}|${MONTH}`,
  String.raw`\d\d?(?:[.:]\d\d)?\.?|20\d\d`,
].join('|');
