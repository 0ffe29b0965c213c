// Emoji by the names that people type between colons. Each stands before its names, the usual one first.

const LISTS = {
  faces: `😀 grinning 😃 smiley 😄 smile 😁 grin 😆 laughing,satisfied 😅 sweat_smile 🤣 rofl 😂 joy 🙂 slightly_smiling_face 🙃 upside_down_face 😉 wink 😊 blush 😇 innocent
    🥰 smiling_face_with_hearts 😍 heart_eyes 🤩 star_struck 😘 kissing_heart 😋 yum 😛 stuck_out_tongue 😜 stuck_out_tongue_winking_eye 🤪 zany_face 🤗 hugs 🤭 hand_over_mouth 🤫 shushing_face 🤔 thinking
    🫡 saluting_face 🤐 zipper_mouth_face 🤨 raised_eyebrow 😐 neutral_face 😑 expressionless 😶 no_mouth 😏 smirk 😒 unamused 🙄 roll_eyes 😬 grimacing 😌 relieved 😔 pensive 😪 sleepy 🤤 drooling_face 😴 sleeping
    😷 mask 🤒 face_with_thermometer 🤕 face_with_head_bandage 🤢 nauseated_face 🤮 vomiting_face 🤧 sneezing_face 🥵 hot_face 🥶 cold_face 🥴 woozy_face 😵 dizzy_face 🤯 exploding_head 🤠 cowboy_hat_face 🥳 partying_face
    😎 sunglasses 🤓 nerd_face 🧐 monocle_face 😕 confused 😟 worried 🙁 slightly_frowning_face 😮 open_mouth 😲 astonished 😳 flushed 🥺 pleading_face 😦 frowning 😨 fearful 😰 cold_sweat 😥 disappointed_relieved 😢 cry 😭 sob
    😱 scream 😖 confounded 😞 disappointed 😓 sweat 😩 weary 😫 tired_face 🥱 yawning_face 😤 triumph 😡 rage,pout 😠 angry 🤬 cursing_face 😈 smiling_imp 💀 skull 💩 poop,hankey 🤡 clown_face 👻 ghost 👽 alien 🤖 robot
    😺 smiley_cat 😹 joy_cat 😻 heart_eyes_cat 🙀 scream_cat 🙈 see_no_evil 🙉 hear_no_evil 🙊 speak_no_evil`,
  people: `👍 +1,thumbsup 👎 -1,thumbsdown 👏 clap 🙌 raised_hands 🙏 pray,thanks 👋 wave 🤝 handshake 👌 ok_hand 🤌 pinched_fingers ✌️ v 🤞 crossed_fingers 🤟 love_you_gesture 🤘 metal 🤙 call_me_hand
    👈 point_left 👉 point_right 👆 point_up_2 👇 point_down ☝️ point_up ✋ hand,raised_hand 🖖 vulcan_salute 👊 fist_oncoming,punch ✊ fist 💪 muscle 🫶 heart_hands 🤲 palms_up_together ✍️ writing_hand 💅 nail_care
    👀 eyes 👁️ eye 👂 ear 👃 nose 🧠 brain 👄 lips 👶 baby 🧒 child 👦 boy 👧 girl 🧑 adult 👨 man 👩 woman 👴 older_man 👵 older_woman 🤷 shrug 🤦 facepalm 🙋 raising_hand 🙅 no_good 🙆 ok_person 💁 tipping_hand_person 🙇 bow
    🧑‍💻 technologist 🧑‍🔧 mechanic 🧑‍🚒 firefighter 🧑‍🍳 cook 🧑‍🏫 teacher 🧑‍🔬 scientist 🧑‍🚀 astronaut 👷 construction_worker 👮 cop 🕵️ detective 🥷 ninja 🦸 superhero 🧙 mage 🧟 zombie 🎅 santa
    🚶 walking 🏃 running 💃 dancer 🕺 man_dancing 🧘 lotus_position 🛌 sleeping_bed 👥 busts_in_silhouette 🗣️ speaking_head`,
  nature: `🐶 dog 🐱 cat 🐭 mouse 🐹 hamster 🐰 rabbit 🦊 fox_face 🐻 bear 🐼 panda_face 🐨 koala 🐯 tiger 🦁 lion 🐮 cow 🐷 pig 🐸 frog 🐵 monkey_face 🐔 chicken 🐧 penguin 🐦 bird 🐤 baby_chick 🦆 duck 🦅 eagle 🦉 owl 🦇 bat 🐺 wolf
    🐴 horse 🦄 unicorn 🐝 bee 🐛 bug 🦋 butterfly 🐌 snail 🐞 lady_beetle 🐜 ant 🕷️ spider 🐢 turtle 🐍 snake 🦖 t-rex 🐙 octopus 🦀 crab 🐠 tropical_fish 🐬 dolphin 🐳 whale 🦈 shark 🐘 elephant 🐑 sheep 🦔 hedgehog 🐾 feet
    🌵 cactus 🎄 christmas_tree 🌲 evergreen_tree 🌳 deciduous_tree 🌴 palm_tree 🌱 seedling 🌿 herb 🍀 four_leaf_clover 🍂 fallen_leaf 🍄 mushroom 💐 bouquet 🌷 tulip 🌹 rose 🌻 sunflower 🌸 cherry_blossom
    🌍 earth_africa 🌎 earth_americas 🌏 earth_asia 🌙 crescent_moon 🌞 sun_with_face ⭐ star 🌟 star2 ✨ sparkles ⚡ zap 🔥 fire 💥 boom,collision ☄️ comet ☀️ sunny 🌤️ sun_behind_small_cloud ⛅ partly_sunny ☁️ cloud 🌧️ cloud_with_rain
    ⛈️ cloud_with_lightning_and_rain ❄️ snowflake ⛄ snowman 🌬️ wind_face 🌈 rainbow ☔ umbrella 💧 droplet 🌊 ocean`,
  food: `🍏 green_apple 🍎 apple 🍐 pear 🍊 tangerine 🍋 lemon 🍌 banana 🍉 watermelon 🍇 grapes 🍓 strawberry 🍒 cherries 🍑 peach 🥭 mango 🍍 pineapple 🥝 kiwi_fruit 🍅 tomato 🥑 avocado 🥦 broccoli 🥒 cucumber 🌶️ hot_pepper 🌽 corn 🥕 carrot
    🥔 potato 🥐 croissant 🍞 bread 🥨 pretzel 🧀 cheese 🥚 egg 🍳 fried_egg 🥞 pancakes 🥓 bacon 🍔 hamburger 🍟 fries 🍕 pizza 🌭 hotdog 🥪 sandwich 🌮 taco 🌯 burrito 🥗 green_salad 🍝 spaghetti 🍜 ramen 🍲 stew 🍣 sushi 🍚 rice
    🍦 icecream 🍩 doughnut 🍪 cookie 🎂 birthday 🍰 cake 🧁 cupcake 🍫 chocolate_bar 🍬 candy 🍿 popcorn 🍯 honey_pot ☕ coffee 🍵 tea 🧃 beverage_box 🥛 milk_glass 🍺 beer 🍻 beers 🥂 clinking_glasses 🍷 wine_glass 🥃 tumbler_glass
    🍸 cocktail 🍾 champagne 🧂 salt 🍴 fork_and_knife`,
  doing: `🎉 tada 🎊 confetti_ball 🎈 balloon 🎁 gift 🏆 trophy 🥇 1st_place_medal 🥈 2nd_place_medal 🥉 3rd_place_medal 🏅 medal_sports ⚽ soccer 🏀 basketball 🏈 football 🎾 tennis 🏐 volleyball 🏓 ping_pong 🏸 badminton ⛳ golf 🎯 dart
    🎣 fishing_pole_and_fish 🥊 boxing_glove 🎿 ski 🏂 snowboarder 🏊 swimmer 🚴 bicyclist 🧗 climbing 🎮 video_game 🎲 game_die 🧩 jigsaw ♟️ chess_pawn 🎨 art 🎬 clapper 🎤 microphone 🎧 headphones 🎹 musical_keyboard 🥁 drum 🎷 saxophone
    🎺 trumpet 🎸 guitar 🎻 violin 🎵 musical_note 🎶 notes 🎭 performing_arts 🎟️ tickets
    🚗 car 🚕 taxi 🚌 bus 🚑 ambulance 🚒 fire_engine 🚚 truck 🚜 tractor 🚲 bike 🛵 motor_scooter 🚨 rotating_light 🚆 train2 🚄 bullettrain_side 🚇 metro 🚊 tram ✈️ airplane 🚀 rocket 🛸 flying_saucer 🚁 helicopter ⛵ sailboat 🚢 ship ⚓ anchor
    ⛽ fuelpump 🚧 construction 🚦 vertical_traffic_light 🗺️ world_map 🏔️ mountain_snow 🏕️ camping 🏖️ beach_umbrella 🏝️ desert_island 🏠 house 🏡 house_with_garden 🏢 office 🏭 factory 🏥 hospital 🏦 bank 🏫 school 🏰 european_castle
    🌅 sunrise 🌃 night_with_stars 🎡 ferris_wheel`,
  things: `⌚ watch 📱 iphone 💻 computer,laptop ⌨️ keyboard 🖥️ desktop_computer 🖨️ printer 🖱️ computer_mouse 💾 floppy_disk 💿 cd 📷 camera 📹 video_camera 📞 telephone_receiver ☎️ phone 📺 tv 📻 radio ⏰ alarm_clock ⏱️ stopwatch ⏳ hourglass_flowing_sand
    ⌛ hourglass 📡 satellite 🔋 battery 🔌 electric_plug 💡 bulb 🔦 flashlight 🕯️ candle 🧯 fire_extinguisher 💸 money_with_wings 💵 dollar 💶 euro 💰 moneybag 💳 credit_card 💎 gem ⚖️ balance_scale 🔧 wrench 🔨 hammer 🛠️ hammer_and_wrench 🪛 screwdriver
    ⚙️ gear 🧱 bricks ⛓️ chains 🧲 magnet 💣 bomb 🔪 knife 🛡️ shield 🚬 smoking 🔮 crystal_ball 🔭 telescope 🔬 microscope 💊 pill 💉 syringe 🩹 adhesive_bandage 🧬 dna 🧹 broom 🧺 basket 🧻 roll_of_paper 🚽 toilet 🛁 bathtub 🔑 key 🚪 door 🛋️ couch_and_lamp
    🛒 shopping_cart 📦 package ✉️ envelope 📧 email 📨 incoming_envelope 📤 outbox_tray 📥 inbox_tray 📫 mailbox 📝 memo,pencil 📄 page_facing_up 📊 bar_chart 📈 chart_with_upwards_trend 📉 chart_with_downwards_trend 📅 date 📆 calendar 📋 clipboard
    📁 file_folder 📂 open_file_folder 🗂️ card_index_dividers 📰 newspaper 📚 books 📖 book 🔖 bookmark 🔗 link 📎 paperclip 📐 triangular_ruler 📏 straight_ruler 📌 pushpin 📍 round_pushpin ✂️ scissors 🖊️ pen ✏️ pencil2 🔍 mag 🔒 lock 🔓 unlock
    👓 eyeglasses 👕 shirt 👖 jeans 👗 dress 👟 athletic_shoe 👑 crown 🎩 tophat 🎓 mortar_board ⛑️ rescue_worker_helmet 🎒 school_satchel 💼 briefcase ☂️ open_umbrella`,
  signs: `❤️ heart 🧡 orange_heart 💛 yellow_heart 💚 green_heart 💙 blue_heart 💜 purple_heart 🖤 black_heart 🤍 white_heart 🤎 brown_heart 💔 broken_heart 💕 two_hearts 💖 sparkling_heart 💯 100 💢 anger 💬 speech_balloon 💭 thought_balloon 💤 zzz
    ✅ white_check_mark ☑️ ballot_box_with_check ✔️ heavy_check_mark ❌ x ❎ negative_squared_cross_mark ➕ heavy_plus_sign ➖ heavy_minus_sign ❓ question ❗ exclamation ⁉️ interrobang ⚠️ warning ⛔ no_entry 🚫 no_entry_sign 🛑 stop_sign 🔞 underage
    ♻️ recycle 🆗 ok 🆕 new 🆓 free 🆒 cool 🆘 sos 🔴 red_circle 🟠 orange_circle 🟡 yellow_circle 🟢 green_circle 🔵 blue_circle 🟣 purple_circle ⚫ black_circle ⚪ white_circle 🟥 red_square 🟩 green_square 🟦 blue_square
    ⬆️ arrow_up ⬇️ arrow_down ⬅️ arrow_left ➡️ arrow_right 🔄 arrows_counterclockwise 🔁 repeat ▶️ arrow_forward ⏸️ pause_button ⏹️ stop_button ⏩ fast_forward 🔀 twisted_rightwards_arrows 🔔 bell 🔕 no_bell 🔊 loud_sound 🔇 mute 📣 mega 📢 loudspeaker
    0️⃣ zero 1️⃣ one 2️⃣ two 3️⃣ three 4️⃣ four 5️⃣ five 6️⃣ six 7️⃣ seven 8️⃣ eight 9️⃣ nine 🔟 keycap_ten ♾️ infinity ©️ copyright ®️ registered ™️ tm
    🏁 checkered_flag 🚩 triangular_flag_on_post 🏳️‍🌈 rainbow_flag 🏴‍☠️ pirate_flag 🇪🇺 eu 🇩🇪 de 🇦🇹 austria 🇨🇭 switzerland 🇫🇷 fr 🇮🇹 it 🇪🇸 es 🇵🇹 portugal 🇳🇱 netherlands 🇧🇪 belgium 🇬🇧 gb,uk 🇮🇪 ireland 🇩🇰 denmark 🇸🇪 sweden 🇳🇴 norway 🇫🇮 finland
    🇵🇱 poland 🇨🇿 czech_republic 🇺🇦 ukraine 🇬🇷 greece 🇹🇷 tr 🇺🇸 us 🇨🇦 canada 🇲🇽 mexico 🇧🇷 brazil 🇦🇷 argentina 🇮🇳 india 🇨🇳 cn 🇯🇵 jp 🇰🇷 kr 🇦🇺 australia 🇳🇿 new_zealand 🇿🇦 south_africa 🇮🇱 israel`,
};

/** @typedef {{sign: string, names: string[]}} Emoji */

/** By the kinds that they are shown in. @type {Map<string, Emoji[]>} */
export const EMOJI = new Map(Object.entries(LISTS).map(([kind, list]) => [kind, pairs(list.split(/\s+/))]));

function pairs(words) {
  return Array.from({ length: words.length / 2 }, (_, place) => ({ sign: words[place * 2], names: words[place * 2 + 1].split(',') }));
}

/**
 * Those with this in one of their names, the best first.
 * @param {string} text
 * @param {number} limit
 */
export function emojiLike(text, limit) {
  const wanted = text.toLowerCase();
  const place = (name) => (name === wanted ? 0 : name.startsWith(wanted) ? 1 : name.includes(`_${wanted}`) ? 2 : name.includes(wanted) ? 3 : Infinity);
  // Of names that fit alike the shorter one is meant.
  const rank = ({ names }) => Math.min(...names.map((name) => place(name) + name.length / 100));
  const ranked = [...EMOJI.values()].flat().map((one) => ({ one, rank: rank(one) }));
  return ranked.filter((it) => it.rank < Infinity).sort((one, other) => one.rank - other.rank).slice(0, limit).map((it) => it.one);
}

/** Resolves when the whole set is available. */
export async function loadEmoji() {}
